// etcd_load: closed-loop load on etcd 3.4 for bench/peers.py, which builds it:
// GO111MODULE=off GOPATH=/usr/share/gocode go build etcd_load.go (Debian: golang-go, golang-etcd-server-dev).
// usage: etcd_load -ep HOST:PORT -op put|lget|sget -c CLIENTS -s SECONDS   (lget linearizable, sget serializable: may be stale)
// -op page reads the 100 keys that start with config:, and -op http-page does so at a kvorum node's HTTP port.
// With -watch HOST:PORT, the latency of a put ends when a watcher at that member gets its event.
// Prints operations a second, p50 and p99 in milliseconds.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const conns = 8 // shared by the clients, as etcd's own benchmark does

const pageKeys = 100

var (
	endpoint = flag.String("ep", "127.0.0.1:2379", "the member to ask")
	op       = flag.String("op", "put", "put, lget, sget, page or http-page")
	keys     = flag.Int("r", 100000, "different keys")
)

func checkPage(values int) error {
	if values != pageKeys {
		return fmt.Errorf("the page has %d values", values)
	}
	return nil
}

func httpPage() error {
	response, err := http.Get(fmt.Sprintf("http://%s/v1/kv?prefix=config:&limit=%d", *endpoint, pageKeys))
	check(err)
	defer response.Body.Close()
	body := bytes.NewBuffer(make([]byte, 0, response.ContentLength+bytes.MinRead))
	_, err = io.Copy(body, response.Body)
	check(err)
	return checkPage(bytes.Count(body.Bytes(), []byte(`"value":`)))
}

func operation(client *clientv3.Client, key, value string) error {
	var err error
	switch *op {
	case "put":
		_, err = client.Put(context.Background(), key, value)
	case "lget":
		_, err = client.Get(context.Background(), key)
	case "sget":
		_, err = client.Get(context.Background(), key, clientv3.WithSerializable())
	case "page":
		page, err := client.Get(context.Background(), "config:", clientv3.WithPrefix(), clientv3.WithLimit(pageKeys))
		check(err)
		return checkPage(len(page.Kvs))
	case "http-page":
		return httpPage()
	default:
		err = fmt.Errorf("unknown -op %s", *op)
	}
	return err
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "etcd_load:", err)
		os.Exit(1)
	}
}

// Operations one after the other until the end; how long each took, in milliseconds.
func one(client *clientv3.Client, seed int64, value string, end time.Time) []float64 {
	random := rand.New(rand.NewSource(seed))
	var took []float64
	for {
		begin := time.Now()
		if begin.After(end) {
			return took
		}
		check(operation(client, fmt.Sprintf("key:%012d", random.Intn(*keys)), value))
		took = append(took, time.Since(begin).Seconds()*1e3)
	}
}

func connect(endpoint string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second})
	check(err)
	_, err = client.Get(context.Background(), "key") // connects
	check(err)
	return client
}

// Puts with a pause before each; how long each took to reach the watcher, in milliseconds.
func watched(writer, watcher *clientv3.Client, value string, pause time.Duration, end time.Time) []float64 {
	events := watcher.Watch(context.Background(), "key:", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-events
	var took []float64
	written := make(chan bool)
	for time.Now().Before(end) {
		key := fmt.Sprintf("key:%012d", len(took))
		time.Sleep(pause)
		begin := time.Now()
		go func() {
			check(operation(writer, key, value))
			written <- true
		}()
		if response := <-events; len(response.Events) != 1 {
			check(fmt.Errorf("the watch returned %d events: %v", len(response.Events), response.Err()))
		}
		took = append(took, time.Since(begin).Seconds()*1e3)
		<-written
	}
	return took
}

func main() {
	clients := flag.Int("c", 64, "clients, one operation outstanding each")
	seconds := flag.Float64("s", 5, "how long")
	size := flag.Int("d", 64, "bytes of a value")
	watch := flag.String("watch", "", "the member to watch, with -c 1")
	pause := flag.Duration("pause", 0, "before each put that is watched")
	flag.Parse()

	connections := make([]*clientv3.Client, conns)
	http.DefaultTransport = &http.Transport{MaxIdleConnsPerHost: *clients}
	for i := 0; i < conns && *op != "http-page"; i++ {
		connections[i] = connect(*endpoint)
	}
	took := make([][]float64, *clients)
	value := strings.Repeat("x", *size)
	var all sync.WaitGroup
	begin := time.Now()
	end := begin.Add(time.Duration(*seconds * float64(time.Second)))
	for i := range took {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			if *watch != "" {
				took[i] = watched(connections[0], connect(*watch), value, *pause, end)
			} else {
				took[i] = one(connections[i%conns], int64(i), value, end)
			}
		}(i)
	}
	all.Wait()
	lasted := time.Since(begin).Seconds()
	var latencies []float64
	for _, list := range took {
		latencies = append(latencies, list...)
	}
	sort.Float64s(latencies)
	fmt.Printf("%.1f %.4f %.4f\n", float64(len(latencies))/lasted, latencies[len(latencies)/2], latencies[len(latencies)*99/100])
}
