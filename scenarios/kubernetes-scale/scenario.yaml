# yaml-language-server: $schema=../schema/scenario.v1.json
# The life of a cluster on Kubernetes, from its Helm chart: more pods, fewer, a rolling restart, a lost machine and a
# lost disk, all under load. Nobody tells the cluster anything; the number of replicas is all that changes.
apiVersion: scenario/v1
id: kubernetes-scale
title: Scale, restart and repair a cluster on Kubernetes
description: >-
  The Helm chart runs three brokers with reliable topics under steady load. Its StatefulSet is scaled to five and back to three, every pod
  restarts one after the other, a machine is lost, and a pod comes back with an empty volume. Every acknowledged record is read back.
risk: destructive
setups: [pods, kubernetes]
deadline: 8m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 12, min: 3, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 2000, doc: "bound on the longest produce gap of a planned change, ms"}
  loss_gap_max: {type: float, default: 5000, doc: "bound on the longest produce gap when a machine is lost, ms"}

setup:
  - {id: cluster, title: Install the chart with 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs, and before-start.log beside them"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/kube-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}

aspects:
  - id: scale
    title: Five brokers, and three again
    steps:
      - {id: grown, title: Scale to five, pods.scale: {brokers: 5}, timeout: 150s, otherwise: "before-start.log of the new pod says what it waits for"}
      - {id: members, title: Wait until five are active, cluster.status: {}, timeout: 2m, until: {that: active_count == 5, within: 60s}}
      - {id: during_grown, title: Look at the load meanwhile, load.during: {step: grown, settle: 2s}}
      - {id: shrunk, title: Scale to three, pods.scale: {brokers: 3, within: 2m}, timeout: 150s, otherwise: "the log of the operator says what keeps a broker from leaving"}
      - {id: left, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: during_shrunk, title: Look at the load meanwhile, load.during: {step: shrunk, settle: 2s}}
      - {id: after_scale, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: verify_scale, title: Read everything and judge the history, load.verify: {}}
    guards:
      - {id: in_flight, title: sends were in flight while brokers left, that: during_shrunk.in_flight >= 1}
    criteria:
      - {id: five, title: active brokers after growing, that: members.active_count == 5}
      - {id: three, title: brokers after shrinking, that: left.active_count == 3}
      - {id: voters, title: voters, that: left.voter_count == 3}
      - {id: lost, title: acknowledged records lost, that: verify_scale.acked_missing == 0, detail: "${verify_scale.acked} acknowledged, ${verify_scale.offsets}"}
      - {id: all, title: violations of any kind, that: verify_scale.violations == 0, detail: "${verify_scale.first_violation}"}
      - {id: gap_grown, title: "longest produce gap while growing, ms", that: during_grown.produce_gap_ms < params.gap_max, detail: "five after ${grown.took_ms} ms"}
      - {id: gap_shrunk, title: "longest produce gap while shrinking, ms", that: during_shrunk.produce_gap_ms < params.gap_max, detail: "three after ${shrunk.took_ms} ms"}

  - id: restart
    title: Every pod restarts, one after the other
    needs: [scale]
    steps:
      - {id: rolled, title: Restart all pods, pods.restart: {}, timeout: 150s, otherwise: "before-stop.log of a pod says what it waits for"}
      - {id: during_rolled, title: Look at the load meanwhile, load.during: {step: rolled, settle: 2s}}
      - {id: verify_rolled, title: Read everything and judge the history, load.verify: {gaps_from: rolled}}
    guards:
      - {id: in_flight, title: sends were in flight, that: during_rolled.in_flight >= 1}
    criteria:
      - {id: ready, title: brokers that run, that: rolled.ready == 3}
      - {id: lost, title: acknowledged records lost, that: verify_rolled.acked_missing == 0, detail: "${verify_rolled.acked} acknowledged, ${verify_rolled.offsets}"}
      - {id: all, title: violations of any kind, that: verify_rolled.violations == 0, detail: "${verify_rolled.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify_rolled.produce_gap_ms < params.gap_max, detail: "all restarted after ${rolled.took_ms} ms"}

  - id: repair
    title: A machine is lost, and a disk
    needs: [restart]
    steps:
      - {id: machine, title: Lose the machine of b2, pods.lose: {broker: b2}, timeout: 150s}
      - {id: whole, title: Wait for full replication, cluster.status: {}, timeout: 2m, until: {that: under_replicated == 0, within: 60s}}
      - {id: during_machine, title: Look at the load meanwhile, load.during: {step: machine, settle: 2s}}
      - {id: disk, title: "Lose b1, which formed the cluster, with its disk", pods.lose: {broker: b1, disk: true}, timeout: 150s, otherwise: "before-start.log of b1 must say that it joins the cluster"}
      - {id: replaced, title: Wait until a new broker has its place, cluster.status: {}, timeout: 2m, until: {that: broker_count == 3, within: 90s}}
      - {id: repaired, title: Wait for full replication, cluster.status: {}, timeout: 2m, until: {that: under_replicated == 0, within: 60s}}
      - {id: during_disk, title: Look at the load meanwhile, load.during: {step: disk, settle: 2s}}
      - {id: verify_repair, title: Read everything and judge the history, load.verify: {}}
    guards:
      - {id: in_flight, title: sends were in flight, that: during_disk.in_flight >= 1}
    criteria:
      - {id: members, title: active brokers, that: repaired.active_count == 3}
      - {id: one_cluster, title: voters of the one cluster, that: repaired.voter_count == 3}
      - {id: lost, title: acknowledged records lost, that: verify_repair.acked_missing == 0, detail: "${verify_repair.acked} acknowledged, ${verify_repair.offsets}"}
      - {id: all, title: violations of any kind, that: verify_repair.violations == 0, detail: "${verify_repair.first_violation}"}
      - {id: gap_machine, title: "longest produce gap when the machine was lost, ms", that: during_machine.produce_gap_ms < params.loss_gap_max}
      - {id: gap_disk, title: "longest produce gap when the disk was lost, ms", that: during_disk.produce_gap_ms < params.loss_gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
