package main

import (
	"context"
	"fmt"
	"os"
	"sort"
	"sync/atomic"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// cluster is what one check sees: the name server, and a topic and a group of its own.
type cluster struct {
	servers      primitive.NsResolver
	topic, group string
	clients      atomic.Int32
}

func newCluster(nameServer, check string) *cluster {
	own := fmt.Sprintf("go-%s-%d-%d", check, os.Getpid(), time.Now().UnixMilli())
	return &cluster{servers: primitive.NewPassthroughResolver([]string{nameServer}), topic: own, group: "group-" + own}
}

// instance names a client: those of one name share their connections and their place in a group.
func (c *cluster) instance() string {
	return fmt.Sprintf("%s-%d", c.topic, c.clients.Add(1))
}

// producing runs `use` with a started producer.
func (c *cluster) producing(use func(rocketmq.Producer) error, options ...producer.Option) error {
	options = append(options, producer.WithNsResolver(c.servers), producer.WithInstanceName(c.instance()), producer.WithGroupName("producers-"+c.topic))
	p, err := rocketmq.NewProducer(options...)
	if err != nil {
		return err
	}
	if err = p.Start(); err != nil {
		return err
	}
	defer p.Shutdown()
	return use(p)
}

// send sends messages synchronously, one after the other, which takes them to all queues in turn.
func (c *cluster) send(messages ...*primitive.Message) error {
	return c.producing(func(p rocketmq.Producer) error {
		for _, message := range messages {
			result, err := p.SendSync(context.Background(), message)
			if err != nil {
				return err
			}
			if result.Status != primitive.SendOK {
				return fmt.Errorf("send answered %v", result)
			}
		}
		return nil
	})
}

type listener func(context.Context, *primitive.MessageExt) consumer.ConsumeResult

// pushing starts a push consumer that hands over single messages.
func (c *cluster) pushing(tags string, listen listener, options ...consumer.Option) (rocketmq.PushConsumer, error) {
	options = append(options, consumer.WithNsResolver(c.servers), consumer.WithInstance(c.instance()), consumer.WithGroupName(c.group),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset), consumer.WithConsumeMessageBatchMaxSize(1))
	p, err := rocketmq.NewPushConsumer(options...)
	if err != nil {
		return nil, err
	}
	each := func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		return listen(ctx, messages[0]), nil
	}
	if err = p.Subscribe(c.topic, consumer.MessageSelector{Type: consumer.TAG, Expression: tags}, each); err != nil {
		return nil, err
	}
	return p, p.Start()
}

// inbox is where listeners put messages.
type inbox chan *primitive.MessageExt

func (i inbox) take(_ context.Context, message *primitive.MessageExt) consumer.ConsumeResult {
	i <- message
	return consumer.ConsumeSuccess
}

// expect waits for as many messages as are wanted, and compares them with `wanted` by their bodies.
func (i inbox) expect(wanted map[string]*primitive.Message) error {
	got := map[string]*primitive.MessageExt{}
	for len(got) < len(wanted) {
		select {
		case message := <-i:
			if got[string(message.Body)] != nil {
				return fmt.Errorf("%q came twice", message.Body)
			}
			got[string(message.Body)] = message
		case <-time.After(deadline * 2 / 3):
			return fmt.Errorf("of %d messages came %d: %v", len(wanted), len(got), bodies(got))
		}
	}
	return same(got, wanted)
}

// same says where messages differ from what was sent.
func same(got map[string]*primitive.MessageExt, wanted map[string]*primitive.Message) error {
	if len(got) > len(wanted) {
		return fmt.Errorf("expected %d messages, got %v", len(wanted), bodies(got))
	}
	for body, sent := range wanted {
		message := got[body]
		if message == nil {
			return fmt.Errorf("%q did not come, but %v", body, bodies(got))
		}
		for name, value := range sent.GetProperties() {
			if message.GetProperty(name) != value {
				return fmt.Errorf("%q has %s %q, sent was %q", body, name, message.GetProperty(name), value)
			}
		}
	}
	return nil
}

func bodies(got map[string]*primitive.MessageExt) []string {
	all := make([]string, 0, len(got))
	for body := range got {
		all = append(all, body)
	}
	sort.Strings(all)
	return all
}
