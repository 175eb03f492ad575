# A run that goes on until somebody interrupts it: its last step waits for more
# than is ever sent.
apiVersion: scenario/v1
id: interrupted
title: A run that is interrupted
description: A load on one topic, a complete read, and a step that does not end.
risk: additive
setups: [process, netns, container, compose]
deadline: 5m
cluster: {brokers: 3}
params:
  linger: {type: duration, default: 1ms, doc: "how long the run stays in always after its last read"}
  stall: {type: duration, default: 0s, doc: "how long the last read waits for a record; 0s: as long as always may take"}
setup:
  - {id: cluster, use: cluster.start}
  - {id: topic, use: topic.create, with: {name: /default/interrupted, dispatch: reliable}}
  - {id: load, use: load.start, with: {id: small, topics: "${topic.kafka_names}", rate: 100}}
  - {id: warm, use: load.wait, with: {load: "${load.id}", acked: 50}}
  - {id: read, use: load.verify, with: {load: "${load.id}"}}
aspects:
  - id: only
    title: The only one
    steps:
      - {id: forever, use: load.wait, with: {load: "${load.id}", acked: 10000000}, timeout: 1h}
    criteria:
      - {id: acked, title: records acknowledged, metric: forever.acked, op: ">=", value: 10000000}
always:
  - {id: last, use: load.verify, with: {load: "${load.id}", stall: "${params.stall}"}}
  - {id: linger, use: run.wait, with: {for: "${params.linger}"}}
