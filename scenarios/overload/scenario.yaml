# yaml-language-server: $schema=../schema/scenario.v1.json
# Offers far more than the cluster takes, and proves that this slows those who cause it and nobody else.
apiVersion: scenario/v1
id: overload
title: Offer more than the cluster takes, and slow nobody else
description: >-
  Three brokers with slow links between them. Fifty heavy producers offer far more than those carry, while one more
  writes small records to a topic of its own. It must not queue behind the heavy ones, each of those must get its share,
  and the load alone must not shrink an ISR, move a leader or fence a broker.
risk: disruptive
setups: [process]
deadline: 30m
cluster: {brokers: 3, links: true}

params:
  lasts: {type: duration, default: 20s, doc: "how long the overload lasts; its first 5s count for neither latency nor shares"}
  link: {type: int, default: 2000000, min: 0, doc: "bytes a second on each connection between brokers; 0: no limit"}
  producers: {type: int, default: 50, min: 2, max: 200, doc: "heavy producers"}
  rate: {type: int, default: 50000, min: 1, max: 100000, doc: "records of 16,000 bytes that they offer each second, together"}
  lead_min: {type: float, default: 20, doc: "how many times lower the small producer's p99 must be than the heavy producers'"}
  delay_max: {type: float, default: 400, doc: "how much the overload may add to the small producer's p99, ms"}
  share_min: {type: float, default: 0.5, doc: "least share of the mean that each heavy producer must get"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: heavy_topic, title: Create the heavy topic, topic.create: {name: /default/heavy, partitions: 12, retention_bytes: 134217728, segment_bytes: 33554432}}
  - {id: small_topic, title: Create the small topic, topic.create: {name: /default/small, partitions: 3}}
  - {id: small_load, title: Start the small producer, load.start: {id: small, topics: "${small_topic.kafka_names}", rate: 200}}
  - id: heavy_load
    title: Start the heavy producers at a low rate
    load.start: {id: heavy, topics: "${heavy_topic.kafka_names}", producers: "${params.producers}", rate: 100, size: 16000, keys: 97, consume: false}
  - {id: warm, title: "Let each of them connect, and see a baseline", load.wait: {load: heavy, acked: "${max(400, 2 * params.producers)}"}}

aspects:
  - id: saturated
    title: "Heavy producers saturate the cluster: they wait, and nobody else does"
    steps:
      - {id: whole, title: Wait until everything is in sync, cluster.in_sync: 20s}
      - {id: watched, title: Ask every broker who leads and who is alive, epochs.watch: {topics: [heavy, small]}}
      - {id: shrinks_before, title: Count the ISR shrinks so far, brokers.metric: 'ister_replica_isr_changes_total{change="shrink"}'}
      # The fault marks the time that is measured, so links without a limit get one that they cannot reach.
      - {id: slow, title: Limit the links between the brokers, network.slow: {broker: all, bytes_per_second: "${params.link > 0 ? params.link : 1000000000000}"}}
      - {id: flood, title: Offer more than the cluster takes, load.rate: {load: heavy, rate: "${params.rate}"}}
      - {id: lasts, title: Let the overload last, run.wait: "${params.lasts}"}
      - {id: calm, title: Go back to the low rate, load.restore_rate: {load: heavy}}
      - {id: heal, title: Lift the limit, network.heal: {}}
      - {id: heavy_stop, title: Wait for the heavy producers' answers, load.stop: {load: heavy}}
      - {id: small_stop, title: Stop the small producer, load.stop: {load: small}}
      - {id: shrinks_after, title: Count the ISR shrinks again, brokers.metric: 'ister_replica_isr_changes_total{change="shrink"}'}
      - {id: epochs, title: Compare what the brokers said, epochs.check: {}}
      - {id: heavy, title: Look at the heavy producers meanwhile, load.during: {load: heavy, step: slow, skip: 5s, settle: 0s}}
      - {id: small, title: Look at the small producer meanwhile, load.during: {load: small, step: slow, skip: 5s, settle: 0s}}
      - {id: small_verify, title: Read the small topic and judge its history, load.verify: {load: small}, otherwise: "keep the run directory: a loss is a fault of the broker"}
      - {id: heavy_verify, title: Read the heavy topic and judge its history, load.verify: {load: heavy}, timeout: 5m, otherwise: "keep the run directory: a loss is a fault of the broker"}
    guards:
      - {id: offered, title: "share of the offered records that the cluster took", that: "1000.0 * heavy.acked / (heavy.lasted_ms - 5000) / params.rate <= 0.5"}
      # A producer's buffer holds 66 records. If they are not there, the runner was too slow to send them.
      - {id: waited, title: "records that waited at the end, for each heavy producer", that: (heavy.in_flight - heavy.acked) / params.producers >= 33}
      - {id: sampled, title: "small records that were measured", that: small.in_flight >= 500}
      - {id: baseline, title: "small records before the overload", that: small_verify.baseline_records >= 500}
    criteria:
      - {id: lead, title: "p99 of the heavy producers, as a multiple of the small producer's", that: heavy.sent_p99_ms / small.p99_ms >= params.lead_min, timed: true, detail: "${heavy.sent_p99_ms} ms and ${small.p99_ms} ms"}
      # The ratio above gets easier as the heavy producers get slower. This bound does not.
      - id: delay
        title: p99 of the small producer above its own before the overload, ms
        that: small.p99_ms - small_verify.baseline_p99_ms <= params.delay_max
        timed: true
        detail: ${small.p99_ms} ms and ${small_verify.baseline_p99_ms} ms
      - {id: share, title: "the slowest heavy producer's share of the mean", that: heavy.slowest_share >= params.share_min, detail: "${heavy.acked} records for all"}
      - {id: shrinks, title: ISR shrinks, that: shrinks_after.sum - shrinks_before.sum == 0}
      - {id: leaders, title: partitions whose leader changed, that: epochs.changed == 0}
      - {id: fences, title: brokers that were fenced, that: epochs.unlisted == 0}
      - {id: errors, title: records that were not acknowledged, that: heavy_verify.sent - heavy_verify.acked + small_verify.sent - small_verify.acked == 0}
      - {id: lost, title: acknowledged records lost, that: heavy_verify.acked_missing + small_verify.acked_missing == 0, detail: "${heavy_verify.acked} heavy and ${small_verify.acked} small ones acknowledged"}
      - {id: heavy_all, title: violations of any kind in the heavy topic, that: heavy_verify.violations == 0, detail: "${heavy_verify.first_violation}"}
      - {id: small_all, title: violations of any kind in the small topic, that: small_verify.violations == 0, detail: "${small_verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

always:
  - {id: healed, title: Lift the limit, network.heal: {}}
