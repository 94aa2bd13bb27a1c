// Sends ordered messages with Apache's Go client. ChildProducer.java describes the arguments, the input and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func main() {
	rlog.SetLogLevel("error")
	servers := primitive.NewPassthroughResolver(strings.Split(os.Args[1], ";"))
	client, err := rocketmq.NewProducer(producer.WithNsResolver(servers), producer.WithGroupName("go"),
		producer.WithQueueSelector(producer.NewHashQueueSelector()))
	if err != nil {
		log.Fatal(err)
	}
	if err = client.Start(); err != nil {
		log.Fatal(err)
	}

	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		id, key, _ := strings.Cut(input.Text(), " ")
		message := primitive.NewMessage(os.Args[2], []byte(id)).WithShardingKey(key)
		// gRPC consumers get this property as the message group. The Go client uses another name for its key.
		message.WithProperty("__SHARDINGKEY", key)
		go func() { fmt.Println(id, send(client, message)) }()
	}
}

func send(client rocketmq.Producer, message *primitive.Message) string {
	result, err := client.SendSync(context.Background(), message)
	if err != nil {
		return strings.ReplaceAll(err.Error(), "\n", " ")
	}
	if result.Status != primitive.SendOK {
		return fmt.Sprint("status ", result.Status)
	}
	return "SEND_OK"
}
