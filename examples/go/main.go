package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	// From the cluster's Secret NAME-app. Without the variables, it is the quickstart. This client needs IP addresses.
	addresses := env("ROCKETMQ_namesrvAddr.ips", env("ROCKETMQ_namesrvAddr", "127.0.0.1:9876"))
	nameServers := strings.Split(addresses, ";")
	user := primitive.Credentials{AccessKey: os.Getenv("ROCKETMQ_username"), SecretKey: os.Getenv("ROCKETMQ_password")}

	c, err := rocketmq.NewPushConsumer(
		consumer.WithNameServer(nameServers), consumer.WithCredentials(user), consumer.WithGroupName("billing"))
	check(err)
	check(c.Subscribe("Orders", consumer.MessageSelector{}, receive))
	check(c.Start())
	defer c.Shutdown()

	p, err := rocketmq.NewProducer(
		producer.WithNameServer(nameServers), producer.WithCredentials(user), producer.WithGroupName("shop"))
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

func env(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
