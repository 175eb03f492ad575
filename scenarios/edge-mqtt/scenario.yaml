# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: edge-mqtt
title: Devices publish with MQTT while a broker joins and one is killed
description: >-
  Devices publish with QoS 1, each on its own connection, spread over three brokers. A fourth broker joins, and one is
  killed and started again; its devices connect to another. Every acknowledged message is read back, at the offset that
  its PUBACK named and in the order of its device.
risk: destructive
setups: [process]
deadline: 3m
cluster: {brokers: 3}

params:
  devices: {type: int, default: 24, min: 3, max: 1000, doc: "MQTT connections"}
  rate: {type: int, default: 500, min: 10, max: 20000, doc: "messages per second of all devices"}
  gap_max: {type: float, default: 10000, doc: "bound on the longest time without a PUBACK, ms"}

setup:
  - {id: ports, title: Switch the MQTT port on, use: cluster.gateways, with: {mqtt_rules: ["readings/#=readings"]}}
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topic, use: topic.create, with: {name: /default/readings, partitions: 8}}
  - id: load
    title: Let the devices publish
    use: load.start
    with: {id: devices, protocol: mqtt, topics: "${topics.kafka_names}", keys: "${params.devices}", rate: "${params.rate}"}
  - id: warm
    title: See a baseline
    use: load.wait
    with: {load: "${load.id}", acked: "${params.rate}"}
    otherwise: "a broker's log says why it closes MQTT connections"

aspects:
  - id: publish
    title: Every acknowledged message survives a join and a kill
    steps:
      - {id: joined, title: Start a broker with a join token, use: broker.join}
      - {id: between, title: Let the devices go on, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}
      - {id: killed, title: Kill a broker, use: broker.kill, with: {broker: "${cluster.middle}"}}
      - {id: without, title: Publish without it, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}
      - {id: back, title: Start it again, use: broker.restart, with: {broker: "${cluster.middle}", within: 60s}}
      - {id: joining, title: Look at the join, use: load.during, with: {load: "${load.id}", step: joined, settle: 1s}}
      - {id: killing, title: Look at the kill, use: load.during, with: {load: "${load.id}", step: killed, settle: 2s}}
      - {id: stop, title: Stop the devices, use: load.stop, with: {load: "${load.id}"}}
      - id: verify
        title: Read everything and judge the history
        use: load.verify
        with: {load: "${load.id}"}
        otherwise: "keep the data directories: a loss is a fault of the broker"
    guards:
      - {id: baseline, title: a baseline was seen before the join, metric: verify.baseline_records, op: ">=", value: "${params.rate}"}
      - {id: in_flight_join, title: messages were in flight at the join, metric: joining.in_flight, op: ">=", value: 1}
      - {id: in_flight_kill, title: messages were in flight at the kill, metric: killing.in_flight, op: ">=", value: 1}
    criteria:
      - {id: lost, title: acknowledged messages lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.unknown} of unknown outcome"}
      - {id: duplicates, title: messages twice in a log, metric: verify.duplicates + verify.client_duplicates, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: verify.order_breaks, op: "==", value: 0}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: back, title: the killed broker serves again, metric: back.serves, op: "==", value: true}
      - {id: join_errors, title: messages without a PUBACK at the join, metric: joining.errors, op: "==", value: 0}
      - {id: gap, title: "longest time without a PUBACK, ms", metric: verify.produce_gap_ms, op: "<", value: "${params.gap_max}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
