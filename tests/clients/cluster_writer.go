// The writer of tests/e2e/redis_cluster_harness.py for redisc, the cluster client of Redigo.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

func push(cluster *redisc.Cluster, key string, number int) error {
	connection := cluster.Get()
	defer connection.Close()
	redirected, err := redisc.RetryConn(connection, 5, 100*time.Millisecond)
	if err == nil {
		_, err = redirected.Do("RPUSH", key, number)
	}
	return err
}

func newCluster() *redisc.Cluster {
	return &redisc.Cluster{
		StartupNodes: []string{"127.0.0.1:12001", "127.0.0.1:12002", "127.0.0.1:12003"},
		DialOptions:  []redis.DialOption{redis.DialReadTimeout(10 * time.Second)},
	}
}

func main() {
	cluster := newCluster()
	keys := os.Args[1:]
	for number := 0; ; time.Sleep(20 * time.Millisecond) {
		if err := push(cluster, keys[number%len(keys)], number); err != nil {
			fmt.Println(err)
			if cluster.Refresh() != nil { // it asks only the masters that it knows
				cluster.Close()
				cluster = newCluster()
			}
		} else {
			fmt.Println("count", number)
			number++
		}
	}
}
