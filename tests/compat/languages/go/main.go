// Checks a cluster with Apache's client for Go.
//
// usage: checks NAMESRV [NAME]      all checks at once, or the one of this name
// or:    checks NAMESRV --lists TOPIC...      prints the queue lists of producers
package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2/rlog"
)

// deadline of one check: a new consumer may wait twice for its client's next look at routes and queues.
const deadline = 180 * time.Second

var checks = []struct {
	name string
	run  func(*cluster) error
}{
	{"send-push", sendAndPush},
	{"send-pull", sendAndPull},
	{"push-tags", pushByTag},
	{"pull-tags", pullByTag},
	{"retry", retry},
	{"orderly", orderly},
	{"delay", delay},
	{"transaction", transaction},
	{"resume", resume},
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: checks NAMESRV [NAME]")
		os.Exit(2)
	}
	rlog.SetLogLevel("error")
	if len(os.Args) > 2 && os.Args[2] == "--lists" {
		if err := printLists(os.Args[1], os.Args[3:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	var all sync.WaitGroup
	var mutex sync.Mutex
	passed, failed := 0, 0
	for _, check := range checks {
		check := check
		if len(os.Args) > 2 && os.Args[2] != check.name {
			continue
		}
		all.Add(1)
		go func() {
			defer all.Done()
			start := time.Now()
			err := within(deadline, func() error { return check.run(newCluster(os.Args[1], check.name)) })
			mutex.Lock()
			defer mutex.Unlock()
			if err == nil {
				passed++
				fmt.Printf("ok   go %s %s (%.1f s)\n", version(), check.name, time.Since(start).Seconds())
			} else {
				failed++
				fmt.Printf("FAIL go %s %s: %v (%.1f s)\n", version(), check.name, err, time.Since(start).Seconds())
			}
		}()
	}
	all.Wait()
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 || passed == 0 {
		os.Exit(1)
	}
}

func within(limit time.Duration, run func() error) error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	select {
	case err := <-result:
		return err
	case <-time.After(limit):
		return fmt.Errorf("did not end within %v", limit)
	}
}

// version of the client, as this program was built with it.
func version() string {
	info, _ := debug.ReadBuildInfo()
	for _, module := range info.Deps {
		if module.Path == "github.com/apache/rocketmq-client-go/v2" {
			return module.Version
		}
	}
	return "?"
}
