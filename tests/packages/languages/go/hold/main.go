// Starts a broker with the arguments TOPIC and TIMEOUT_MS, prints its address, and exits at the end of the input.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"time"

	"chronik.test/chronik-stream/chroniktest"
)

func main() {
	timeout, err := time.ParseDuration(os.Args[2] + "ms")
	if err != nil {
		log.Fatal(err)
	}

	broker, err := chroniktest.New(chroniktest.Topics(os.Args[1]), chroniktest.Timeout(timeout))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(broker.BootstrapServers)

	runtime.GC()
	io.Copy(io.Discard, os.Stdin)
}
