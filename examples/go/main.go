package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	nameServers := []string{"127.0.0.1:9876"}

	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(nameServers), consumer.WithGroupName("billing"))
	check(err)
	check(c.Subscribe("Orders", consumer.MessageSelector{}, receive))
	check(c.Start())
	defer c.Shutdown()

	p, err := rocketmq.NewProducer(producer.WithNameServer(nameServers), producer.WithGroupName("shop"))
	check(err)
	check(p.Start())
	defer p.Shutdown()
	result, err := p.SendSync(ctx, primitive.NewMessage("Orders", []byte("order 1")))
	check(err)
	fmt.Println("stored:", result.Status == primitive.SendOK)

	<-ctx.Done()
}

func receive(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	for _, message := range messages {
		fmt.Println("received", string(message.Body))
	}
	return consumer.ConsumeSuccess, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
