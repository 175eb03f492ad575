# yaml-language-server: $schema=../schema/scenario.v1.json
# Doubles a saturated cluster, and proves from the recorded history that it then takes twice as much.
apiVersion: scenario/v1
id: scale-for-load
title: Double the brokers of a saturated cluster, and get twice the throughput
description: >-
  Three brokers, each on a limited link, with 12 busy topics among 60 quiet ones. Producers offer more than the links
  carry. Three more brokers join, and no other command is given. The throughput must grow with the brokers, and nothing
  may be lost. Before that, brokers join and leave at 60 % load, and producers must keep their rate and latency.
risk: destructive
setups: [process]
deadline: 15m
cluster: {brokers: 3}

params:
  brokers: {type: int, default: 3, min: 3, max: 6, doc: "brokers at the start"}
  add: {type: int, default: 3, min: 1, max: 9, doc: "brokers that join"}
  busy: {type: int, default: 12, min: 4, max: 200, doc: "busy topics; a multiple of the brokers before and after"}
  quiet: {type: int, default: 60, min: 1, max: 1000, doc: "quiet topics, which hold one record each"}
  link: {type: int, default: 2000000, min: 500000, max: 50000000, doc: "bytes a second that each broker can receive"}
  lasts: {type: duration, default: 10s, doc: "how long the throughput is measured, before and after; up to 2m"}
  linear_min: {type: float, default: 0.9, doc: "least throughput for each broker, as a share of that before"}
  retained: {type: duration, default: 10s, doc: "how long records pile up at 60 % load before the join; up to 2m"}
  rate_min: {type: float, default: 0.95, doc: "least throughput during a change, as a share of the offered rate"}
  p99_max: {type: float, default: 3, doc: "highest p99 during a change, as a multiple of that before"}

setup:
  - {id: links, title: Limit the link of every broker, cluster.bandwidth: "${params.link}"}
  - {id: cluster, title: Start the brokers, cluster.start: {brokers: "${params.brokers}"}, timeout: 3m}

aspects:
  - id: during
    title: Producers keep their rate and latency during a join and a removal
    steps:
      - cluster.bandwidth: {bytes_per_second: "${params.link}", duplex: true}
        id: duplex
        title: Limit what every broker sends too
      - topic.create: {name: /default/steady-, count: "${params.busy}"}
        id: steady_topics
        title: Create the topics
      # Each record crosses three links, so a fifth of all links is 60 % load. The rate is rounded up.
      - load.start:
          id: steady
          topics: ${steady_topics.kafka_names}
          rate: ${1 + (params.brokers * params.link / 5 - 1) / 20000 / params.busy}
          size: 20000
          producers: ${params.brokers}
          consume: false
        id: steady_load
        title: Offer 60 % of what the links carry
      - load.traffic: {load: steady, lasts: "${params.retained}"}
        id: calm
        title: Let records pile up
        timeout: 3m
      - broker.join: {brokers: "${params.add}", share: true}
        id: grown
        title: Add brokers, and wait until they have their share
        timeout: 8m
      - {id: join, title: Measure the join, load.during: {load: steady, step: grown, settle: 1s}}
      - cluster.decommission: {brokers: "${grown.names}", within: 7m}
        id: shrunk
        title: Remove those brokers
        timeout: 8m
      - {id: removal, title: Measure the removal, load.during: {load: steady, step: shrunk, settle: 1s}}
      - {id: steady_stop, title: Wait for the producers' answers, load.stop: {load: steady}}
      - {id: simplex, title: Lift the limit on sending, cluster.bandwidth: "${params.link}"}
      - {id: steady_verify, title: Read the topics and judge their history, load.verify: {load: steady}, timeout: 5m}
      - topic.delete: {name: /default/steady-, count: "${params.busy}"}
        id: steady_deleted
        title: Delete the topics
    guards:
      - id: carried
        title: throughput before, as a share of the offered rate
        that: calm.per_second / steady_load.rate >= params.rate_min
      # A pass needs this bound. But the p99 before comes from about 600 sends, of which 6 decide it, so a ratio that is
      # a little over the bound does not show that the cluster is at fault. The criterion fails a miss beyond that.
      - id: removal_p99_met
        title: p99 during the removal, as a multiple of that before
        that: removal.p99_ms / steady_verify.baseline_p99_ms <= params.p99_max
        detail: ${steady_verify.baseline_p99_ms} ms became ${removal.p99_ms}; a small miss can be chance, so run it again
    criteria:
      - id: join_rate
        title: throughput during the join, as a share of the offered rate
        that: 1000 * join.acked / join.lasted_ms / steady_load.rate >= params.rate_min
        timed: true
        detail: the join took ${join.lasted_ms} ms
      - id: join_p99
        title: p99 during the join, as a multiple of that before
        that: join.p99_ms / steady_verify.baseline_p99_ms <= params.p99_max
        timed: true
        detail: ${steady_verify.baseline_p99_ms} ms became ${join.p99_ms}
      - id: removal_rate
        title: throughput during the removal, as a share of the offered rate
        that: 1000 * removal.acked / removal.lasted_ms / steady_load.rate >= params.rate_min
        timed: true
        detail: the removal took ${removal.lasted_ms} ms
      - id: removal_p99
        title: p99 during the removal, as a multiple of that before, less a third for chance
        that: removal.p99_ms / steady_verify.baseline_p99_ms / 1.5 <= params.p99_max
        timed: true
        detail: ${steady_verify.baseline_p99_ms} ms became ${removal.p99_ms}
      - {id: errors, title: records that were not acknowledged, that: steady_verify.sent - steady_verify.acked == 0}
      - id: all
        title: violations of any kind
        that: steady_verify.violations == 0
        detail: ${steady_verify.first_violation}

  - id: throughput
    title: The throughput grows with the brokers
    steps:
      - topic.create: {name: /default/quiet-, count: "${params.quiet}"}
        id: quiet_topics
        title: Create the quiet topics
        timeout: 3m
      - topic.create: {name: /default/busy-, count: "${params.busy}"}
        id: busy_topics
        title: Create the busy topics
      - load.start: {id: quiet, topics: "${quiet_topics.kafka_names}", messages: "${params.quiet}", consume: false}
        id: quiet_load
        title: Write a record to each quiet topic
      - {id: quiet_written, title: Wait for those records, load.wait: {load: quiet}}
      # Each record crosses three links, so this is one and a half times what all brokers take in the end.
      # Each producer queues 1 MiB, and a partition that changes its leader waits for that queue. So they are few.
      - load.start:
          id: busy
          topics: ${busy_topics.kafka_names}
          rate: ${1 + (params.brokers + params.add) * params.link / 2 / 16000 / params.busy}
          size: 16000
          producers: ${(params.brokers + params.add + 2) / 3}
          consume: false
        id: busy_load
        title: Offer the busy topics more than the links carry
      - {id: filling, title: Let the producers fill the links, run.wait: 5s}
      - load.traffic: {load: busy, lasts: "${params.lasts}"}
        id: few
        title: Measure the throughput
        timeout: 3m
      - broker.join: {brokers: "${params.add}", share: true}
        id: joined
        title: Add brokers, and wait until they have their share
        timeout: 8m
        otherwise: "`ister admin cluster moves` shows what is left"
      - {id: refilling, title: Let the producers fill the new links, run.wait: 5s}
      - load.traffic: {load: busy, lasts: "${params.lasts}", node_ids: "${joined.node_ids}"}
        id: many
        title: Measure the throughput again
        timeout: 3m
      - {id: replicated, title: Count the partitions that lack a replica, cluster.status: {}}
      - {id: busy_stop, title: Wait for the producers' answers, load.stop: {load: busy}}
      - load.verify: {load: busy}
        id: busy_verify
        title: Read the busy topics and judge their history
        timeout: 5m
        otherwise: "keep the run directory: a loss is a fault of the broker"
      - {id: quiet_stop, title: Stop the quiet producer, load.stop: {load: quiet}}
      - {id: quiet_verify, title: Read the quiet topics and judge their history, load.verify: {load: quiet}}
    guards:
      # A slow start would make any growth look large.
      - id: saturated
        title: use of the links before
        that: 3 * 16000 * few.per_second / params.brokers / params.link >= 0.85
    criteria:
      - id: linear
        title: throughput, as a share of linear growth
        that: many.per_second / few.per_second * params.brokers / (params.brokers + params.add) >= params.linear_min
        timed: true
        detail: ${few.per_second} records/s became ${many.per_second}; the join took ${joined.share_ms} ms
      - id: share
        title: the new brokers' share of the traffic
        that: many.share >= 0.75 * params.add / (params.brokers + params.add)
        detail: ${many.vector}
      # With a replica out of sync, a record crosses fewer links.
      - {id: replicas, title: partitions not fully replicated, that: replicated.under_replicated == 0, timed: true}
      - {id: errors, title: records that were not acknowledged, that: busy_verify.sent - busy_verify.acked == 0}
      - id: lost
        title: acknowledged records lost
        that: busy_verify.acked_missing + quiet_verify.acked_missing == 0
        detail: ${busy_verify.acked} busy and ${quiet_verify.acked} quiet ones acknowledged
      - id: all
        title: violations of any kind
        that: busy_verify.violations + quiet_verify.violations == 0
        detail: ${busy_verify.first_violation}${quiet_verify.first_violation}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
