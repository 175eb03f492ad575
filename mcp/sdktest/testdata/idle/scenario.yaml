apiVersion: scenario/v1
id: idle
title: One broker that stays up
description: The SDK tests wait for this run, and use its topic, until it is stopped.
risk: additive
setups: [process]
cluster: {brokers: 1}
setup:
  - {id: cluster, use: cluster.start}
  - {id: topic, use: topic.create, with: {name: /default/orders}}
aspects:
  - id: main
    title: Wait for what never comes
    steps:
      - id: idle
        use: cluster.status
        timeout: 5m
        until: {path: active_count, op: "==", value: 2, every: 1s, within: 4m}
    criteria:
      - {id: brokers, title: active brokers, metric: idle.active_count, op: "==", value: 2}
