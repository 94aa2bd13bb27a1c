use std::time::Duration;

use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::MessageBuilder;
use rocketmq::{Producer, SimpleConsumer};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().collect();
    let (endpoints, topic) = (&args[1], &args[2]);
    let mut client = ClientOption::default();
    client.set_access_url(endpoints);
    client.set_enable_tls(false);
    client.set_timeout(Duration::from_secs(30));

    let mut option = ProducerOption::default();
    option.set_topics(vec![topic]);
    let mut producer = Producer::new(option, client.clone())?;
    producer.start().await?;
    let message = MessageBuilder::builder().set_topic(topic).set_body(b"hello".to_vec()).build()?;
    println!("sent {}", producer.send(message).await?.message_id());
    producer.shutdown().await?;

    let mut option = SimpleConsumerOption::default();
    option.set_topics(vec![topic]);
    option.set_consumer_group("rust-example");
    let mut consumer = SimpleConsumer::new(option, client)?;
    consumer.start().await?;
    let all = FilterExpression::new(FilterType::Tag, "*");
    let mut messages = Vec::new();
    while messages.is_empty() {
        // At most 16, hidden from other consumers for 60 s.
        messages = consumer.receive_with(topic, &all, 16, Duration::from_secs(60)).await?;
    }
    for message in messages {
        consumer.ack(&message).await?;
        println!("received {} {}", message.message_id(), String::from_utf8_lossy(message.body()));
    }
    Ok(consumer.shutdown().await?)
}
