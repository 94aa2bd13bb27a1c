package main

import (
	"context"
	"fmt"

	"github.com/apache/rocketmq-client-go/v2/admin"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// printLists prints the producers' queue list of each topic three times, because the client sorts its copy of the
// route again whenever it builds a list.
func printLists(nameServer string, topics []string) error {
	client, err := admin.NewAdmin(admin.WithResolver(primitive.NewPassthroughResolver([]string{nameServer})))
	if err != nil {
		return err
	}
	for _, topic := range topics {
		for round := 0; round < 3; round++ {
			queues, err := client.FetchPublishMessageQueues(context.Background(), topic)
			if err != nil {
				return err
			}
			for _, queue := range queues {
				fmt.Printf("%s/%d ", queue.BrokerName, queue.QueueId)
			}
			fmt.Println()
		}
	}
	return nil
}
