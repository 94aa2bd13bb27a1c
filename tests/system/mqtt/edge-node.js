// A Sparkplug edge node with one device, which reports the value of each command. checks.js starts it and kills it.
// usage: edge-node.js PORT
const { newClient } = require('sparkplug-client');

/** @type {(value: number) => import('sparkplug-payload/lib/sparkplugbpayload').UPayload} */
const speed = (value) => ({ timestamp: Date.now(), metrics: [{ name: 'speed', type: 'Int32', value }] });

const client = newClient({
  serverUrl: `tcp://127.0.0.1:${process.argv[2]}`,
  username: 'edge',
  password: 'required by the library',
  groupId: 'plant',
  edgeNode: 'edge',
  clientId: 'edge',
});
client.on('birth', () => {
  client.publishNodeBirth(speed(1));
  client.publishDeviceBirth('pump', speed(2));
  client.publishNodeData(speed(3));
});
client.on('dcmd', (device, command) => client.publishDeviceData(device, speed(command.metrics[0].value)));
process.on('disconnect', () => process.exit(1));
