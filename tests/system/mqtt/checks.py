"""Paho for Python and Mosquitto's commands exchange messages, with their default options. usage: checks.py PORT OTHER_PORT"""

import queue
import subprocess
import sys

import paho.mqtt.client as mqtt

PORT, OTHER_PORT = sys.argv[1:]
PATIENCE = 120
PAYLOADS = ["größe 温度".encode(), bytes(range(256)) * 40, b""]


def check(protocol, version, qos, transport):
    root = f"paho/{version}/{qos}"
    mosquitto = ["-h", "127.0.0.1", "-p", OTHER_PORT, "-V", version, "-q", str(qos)]
    events = queue.Queue()
    paho = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, protocol=protocol, transport=transport)
    paho.on_connect = lambda *_: paho.subscribe(f"{root}/+/paho", qos)
    paho.on_subscribe = lambda _client, _data, _id, codes, _properties: events.put(codes[0].value)
    paho.on_message = lambda _client, _data, message: events.put((message.topic, message.qos, message.payload))
    paho.connect("127.0.0.1", int(PORT))
    paho.loop_start()
    assert events.get(timeout=PATIENCE) == qos

    for payload in PAYLOADS:
        name = f"{root}/to/paho"
        subprocess.run(["mosquitto_pub", *mosquitto, "-t", name, "-s" if payload else "-n"], input=payload, check=True)
        assert events.get(timeout=PATIENCE) == (name, qos, payload)

    command = ["mosquitto_sub", *mosquitto, "-t", f"{root}/back/#", "-d", "-F", "got %x", "-C", str(len(PAYLOADS))]
    with subprocess.Popen(["stdbuf", "-oL", *command, "-W", str(PATIENCE)], stdout=subprocess.PIPE, text=True) as sub:
        assert any(line.startswith("Subscribed") for line in sub.stdout)
        for payload in PAYLOADS:
            paho.publish(f"{root}/back", payload, qos).wait_for_publish(PATIENCE)
        assert [bytes.fromhex(line[4:]) for line in sub.stdout if line.startswith("got ")] == PAYLOADS
    paho.disconnect()
    paho.loop_stop()
    print(f"ok: Paho for Python and Mosquitto, MQTT {version}, QoS {qos}, {transport}")


for level in (0, 1, 2):
    check(mqtt.MQTTv311, "311", level, "tcp")
    check(mqtt.MQTTv5, "5", level, "tcp")
check(mqtt.MQTTv31, "31", 2, "tcp")
check(mqtt.MQTTv311, "311", 1, "websockets")
