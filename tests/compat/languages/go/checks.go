package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// messages makes `count` messages with a tag, with keys and with properties in other alphabets.
func (c *cluster) messages(tag string, count int) []*primitive.Message {
	all := make([]*primitive.Message, count)
	for i := range all {
		all[i] = primitive.NewMessage(c.topic, fmt.Appendf(nil, "%s %d für 世界", tag, i)).WithTag(tag).WithKeys([]string{tag + strconv.Itoa(i), "Schlüssel"})
		all[i].WithProperty("город", "Köln 🚀")
	}
	return all
}

func byBody(messages []*primitive.Message) map[string]*primitive.Message {
	all := map[string]*primitive.Message{}
	for _, message := range messages {
		all[string(message.Body)] = message
	}
	return all
}

// A message of each kind of sending, one of them large enough to be compressed, and a batch.
func (c *cluster) sendEveryWay() (map[string]*primitive.Message, error) {
	sync, async, oneWay, batch := c.messages("sync", 8), c.messages("async", 8), c.messages("oneway", 8), c.messages("batch", 8)
	sync[0].Body = []byte(strings.Repeat("много ", 2000))
	err := c.send(sync...)
	if err != nil {
		return nil, err
	}
	err = c.producing(func(p rocketmq.Producer) error {
		answers := make(chan error, len(async))
		for _, message := range async {
			answered := func(_ context.Context, result *primitive.SendResult, err error) {
				if err == nil && result.Status != primitive.SendOK {
					err = fmt.Errorf("send answered %v", result)
				}
				answers <- err
			}
			if err := p.SendAsync(context.Background(), answered, message); err != nil {
				return err
			}
		}
		for range async {
			if err := <-answers; err != nil {
				return err
			}
		}
		for _, message := range oneWay {
			if err := p.SendOneWay(context.Background(), message); err != nil {
				return err
			}
		}
		result, err := p.SendSync(context.Background(), batch...)
		if err == nil && result.Status != primitive.SendOK {
			err = fmt.Errorf("the batch was not accepted: %v", result)
		}
		return err
	})
	return byBody(append(append(append(sync, async...), oneWay...), batch...)), err
}

func sendAndPush(c *cluster) error {
	sent, err := c.sendEveryWay()
	if err != nil {
		return err
	}
	got := make(inbox, 2*len(sent))
	p, err := c.pushing("*", got.take)
	if err != nil {
		return err
	}
	defer p.Shutdown()
	return got.expect(sent)
}

func sendAndPull(c *cluster) error {
	sent, err := c.sendEveryWay()
	if err != nil {
		return err
	}
	return c.pull("*", sent)
}

func pushByTag(c *cluster) error {
	blue, green := c.messages("blue", 8), c.messages("green", 8)
	if err := c.send(append(c.messages("red", 8), append(blue, green...)...)...); err != nil {
		return err
	}
	got := make(inbox, 24)
	p, err := c.pushing("blue || green", got.take)
	if err != nil {
		return err
	}
	defer p.Shutdown()
	return got.expect(byBody(append(blue, green...)))
}

func pullByTag(c *cluster) error {
	blue := c.messages("blue", 8)
	if err := c.send(append(c.messages("red", 8), blue...)...); err != nil {
		return err
	}
	return c.pull("blue", byBody(blue))
}

// pull reads queue by queue, as often as it takes.
func (c *cluster) pull(tags string, wanted map[string]*primitive.Message) error {
	p, err := rocketmq.NewPullConsumer(consumer.WithNsResolver(c.servers), consumer.WithInstance(c.instance()), consumer.WithGroupName(c.group))
	if err != nil {
		return err
	}
	if err = p.Subscribe(c.topic, consumer.MessageSelector{Type: consumer.TAG, Expression: tags}); err != nil {
		return err
	}
	if err = p.Start(); err != nil {
		return err
	}
	defer p.Shutdown()
	got := map[string]*primitive.MessageExt{}
	for end := time.Now().Add(deadline * 2 / 3); len(got) < len(wanted) && time.Now().Before(end); {
		request, err := p.Poll(context.Background(), time.Second)
		if consumer.IsNoNewMsgError(err) {
			continue
		}
		if err != nil {
			return err
		}
		for _, message := range request.GetMsgList() {
			got[string(message.Body)] = message
		}
		p.ACK(context.Background(), request, consumer.ConsumeSuccess)
	}
	return same(got, wanted)
}

// retry refuses a message once: it must come back from the broker, with its number of tries.
func retry(c *cluster) error {
	// The broker makes a topic for retries when it meets a group; the client looks for new topics at its start, and
	// then each 30 s. So the group is introduced first.
	if err := c.send(c.messages("before", 8)...); err != nil {
		return err
	}
	known, err := c.pushing("nothing", make(inbox).take)
	if err != nil {
		return err
	}
	if err = known.Shutdown(); err != nil {
		return err
	}
	sent := c.messages("again", 1)
	if err := c.send(sent...); err != nil {
		return err
	}
	got := make(inbox, 4)
	var first atomic.Pointer[primitive.MessageExt]
	p, err := c.pushing("again", func(ctx context.Context, message *primitive.MessageExt) consumer.ConsumeResult {
		if message.ReconsumeTimes == 0 {
			first.Store(message)
			return consumer.ConsumeRetryLater
		}
		return got.take(ctx, message)
	})
	if err != nil {
		return err
	}
	defer p.Shutdown()
	select {
	case message := <-got:
		if message.ReconsumeTimes != 1 || message.Topic != c.topic || first.Load() == nil {
			return fmt.Errorf("came as %v", message)
		}
		return same(map[string]*primitive.MessageExt{string(message.Body): message}, byBody(sent))
	case <-time.After(deadline * 2 / 3):
		return errors.New("the refused message did not come again")
	}
}

// orderly sends steps of several orders, and refuses one for a moment: no order may see its steps in another sequence.
func orderly(c *cluster) error {
	const orders, steps = 6, 10
	err := c.producing(func(p rocketmq.Producer) error {
		for step := 0; step < steps; step++ {
			for order := 0; order < orders; order++ {
				message := primitive.NewMessage(c.topic, fmt.Appendf(nil, "%d/%d", order, step)).WithShardingKey(strconv.Itoa(order))
				if _, err := p.SendSync(context.Background(), message); err != nil {
					return err
				}
			}
		}
		return nil
	}, producer.WithQueueSelector(producer.NewHashQueueSelector()))
	if err != nil {
		return err
	}
	got := make(inbox, 2*orders*steps)
	var refused sync.Once
	p, err := c.pushing("*", func(ctx context.Context, message *primitive.MessageExt) consumer.ConsumeResult {
		result := consumer.ConsumeSuccess
		if string(message.Body) == "3/4" {
			refused.Do(func() { result = consumer.SuspendCurrentQueueAMoment })
		}
		if result == consumer.ConsumeSuccess {
			got.take(ctx, message)
		}
		return result
	}, consumer.WithConsumerOrder(true))
	if err != nil {
		return err
	}
	defer p.Shutdown()
	next := map[string]int{}
	for i := 0; i < orders*steps; i++ {
		select {
		case message := <-got:
			order, step, _ := strings.Cut(string(message.Body), "/")
			if step != strconv.Itoa(next[order]) {
				return fmt.Errorf("order %s: step %s came when %d was next", order, step, next[order])
			}
			next[order]++
		case <-time.After(deadline * 2 / 3):
			return fmt.Errorf("steps that came: %v", next)
		}
	}
	return nil
}

// delay uses the first and the second level, 1 s and 5 s.
func delay(c *cluster) error {
	sent := c.messages("later", 2)
	sent[0].WithDelayTimeLevel(1)
	sent[1].WithDelayTimeLevel(2)
	start := time.Now()
	if err := c.send(append(c.messages("now", 1), sent...)...); err != nil {
		return err
	}
	got := make(inbox, 4)
	p, err := c.pushing("later", got.take)
	if err != nil {
		return err
	}
	defer p.Shutdown()
	for _, least := range []time.Duration{time.Second, 5 * time.Second} {
		select {
		case message := <-got:
			stored := time.UnixMilli(message.StoreTimestamp).Sub(start.Truncate(time.Millisecond))
			if stored < least {
				return fmt.Errorf("%q came after %v, not after %v", message.Body, stored, least)
			}
		case <-time.After(deadline * 2 / 3):
			return fmt.Errorf("nothing came that was sent with a delay of %v", least)
		}
	}
	return nil
}

// decisions says what becomes of transactions: at once, or when the broker asks.
type decisions struct{ asked atomic.Int32 }

func (d *decisions) ExecuteLocalTransaction(message *primitive.Message) primitive.LocalTransactionState {
	switch message.GetTags() {
	case "commit":
		return primitive.CommitMessageState
	case "rollback":
		return primitive.RollbackMessageState
	}
	return primitive.UnknowState
}

func (d *decisions) CheckLocalTransaction(message *primitive.MessageExt) primitive.LocalTransactionState {
	d.asked.Add(1)
	if message.GetTags() == "late-commit" {
		return primitive.CommitMessageState
	}
	return primitive.RollbackMessageState
}

func transaction(c *cluster) error {
	decided := &decisions{}
	p, err := rocketmq.NewTransactionProducer(decided, producer.WithNsResolver(c.servers), producer.WithInstanceName(c.instance()),
		producer.WithGroupName("producers-"+c.topic))
	if err != nil {
		return err
	}
	if err = p.Start(); err != nil {
		return err
	}
	defer p.Shutdown()
	wanted := map[string]*primitive.Message{}
	for _, tag := range []string{"rollback", "late-rollback", "commit", "late-commit"} {
		message := c.messages(tag, 1)[0]
		if _, err := p.SendMessageInTransaction(context.Background(), message); err != nil {
			return err
		}
		if strings.HasSuffix(tag, "commit") {
			wanted[string(message.Body)] = message
		}
	}
	got := make(inbox, 8)
	consuming, err := c.pushing("*", got.take)
	if err != nil {
		return err
	}
	defer consuming.Shutdown()
	if err = got.expect(wanted); err != nil {
		return fmt.Errorf("%w; the broker asked %d times", err, decided.asked.Load())
	}
	return nil
}

// resume leaves a group and comes back: what was consumed does not come again, what was sent meanwhile does.
func resume(c *cluster) error {
	for _, round := range []string{"first", "second"} {
		sent := c.messages(round, 16)
		if err := c.send(sent...); err != nil {
			return err
		}
		got := make(inbox, 64)
		p, err := c.pushing("*", got.take)
		if err != nil {
			return err
		}
		if err = got.expect(byBody(sent)); err != nil {
			return fmt.Errorf("%s round: %w", round, err)
		}
		// The client notes a message as consumed after its listener has returned.
		for p.GetOffsetDiffMap()[c.topic] > 0 {
			time.Sleep(time.Millisecond)
		}
		if err = p.Shutdown(); err != nil {
			return err
		}
	}
	return nil
}
