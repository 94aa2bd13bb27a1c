//! MQTT and AMQP 1.0 in front of a cluster.
