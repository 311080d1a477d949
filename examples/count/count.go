// Counts to 1000 with KV.ONCE, also if a node fails (docs/developing/connect.md).
package main

import (
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"
)

var nodes = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}
var node redis.Conn

func ask(command string, args ...interface{}) (reply interface{}, err error) {
	for turn := 0; turn < 30; turn++ {
		if node == nil {
			node, err = redis.Dial("tcp", nodes[turn%3], redis.DialReadTimeout(10*time.Second))
		}
		if node != nil {
			if reply, err = node.Do(command, args...); err == nil {
				return reply, nil
			}
			node.Close()
			node = nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil, err
}

func main() {
	client, err := ask("KV.ONCE", "OPEN")
	var count interface{}
	for number := 1; number <= 1000 && err == nil; number++ {
		count, err = ask("KV.ONCE", client, number, "INCR", "visits")
	}
	fmt.Println(count, err)
}
