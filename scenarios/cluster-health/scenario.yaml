# yaml-language-server: $schema=../schema/scenario.v1.json
# Says how a cluster is, tries it with a small topic of its own, and sees that an
# illness is told with its name and remedy.
apiVersion: scenario/v1
id: cluster-health
title: Check the health of a cluster, and that an illness is told
description: >-
  Read-only checks for any cluster: members, controller and voters that all agree on, partitions, balance, disks, clocks,
  versions, metrics, every read of the admin API on every broker. A small topic of its own is written, read and deleted.
  Where brokers may be stopped, one is, and the cluster's health must name it, say what to do, and recover.
risk: destructive
setups: [process, container, compose, kubernetes, attach]
deadline: 3m
cluster: {brokers: 3}

params:
  cv_max: {type: float, default: 0.5, doc: "bound on the coefficient of variation of leaders per broker, where topics are"}
  clocks_max: {type: int, default: 3000, min: 1000, max: 600000, doc: "bound on the difference of clocks, ms; it is read to about a second"}
  disk_min: {type: float, default: 10, doc: "least free part of a disk, percent"}
  records: {type: int, default: 50, min: 1, max: 100000, doc: "records of the topic that is tried"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}

aspects:
  - id: checks
    title: Everything that can be read is as it should be
    steps:
      - {id: asked, title: Ask each broker on each port, use: broker.probe, until: {path: agree, op: "==", value: true, within: 10s}, otherwise: "`difference` says which broker and port; read its log"}
      - {id: health, title: Ask for the cluster's health, use: cluster.health, otherwise: "each finding has a remedy"}
      - {id: reads, title: Put every read to every broker, use: admin.read, otherwise: "`failed` names broker and question"}
      - {id: told, title: Ask each broker for all topics, use: metadata.compare, until: {path: agree, op: "==", value: true, within: 10s}}
    guards:
      - {id: asked, title: brokers asked, metric: asked.count, op: ">=", value: 1}
      - {id: checks, title: checks made, metric: health.checks, op: ">=", value: 10}
      - {id: kinds, title: different reads, metric: reads.kinds, op: ">=", value: 9}
    criteria:
      - {id: status, title: health of the cluster, metric: health.status, op: "==", value: healthy, detail: "${health.first}; ${health.remedy}"}
      - {id: errors, title: findings that count, metric: health.errors + health.warnings, op: "==", value: 0, timed: true}
      - {id: unknowns, title: facts that could not be read, metric: health.unknowns, op: "==", value: 0}
      - {id: offline, title: partitions without a leader, metric: health.offline, op: "==", value: 0, timed: true}
      - {id: behind, title: partitions that are under-replicated, metric: health.under_replicated, op: "==", value: 0, timed: true}
      - {id: agree, title: "all name one cluster, controller and set of voters", metric: asked.agree, op: "==", value: true, detail: "${asked.difference}"}
      - {id: kafka, title: brokers that answer Kafka clients, metric: asked.kafka, op: "==", value: "${asked.count}"}
      - {id: metrics, title: brokers whose metrics say that they are ready, metric: asked.metrics, op: "==", value: "${asked.count}"}
      - {id: alive, title: brokers that are alive, metric: health.brokers_alive, op: "==", value: "${health.brokers}", timed: true}
      - {id: voters, title: voters that are alive, metric: health.voters_alive, op: "==", value: "${health.voters}", timed: true}
      - {id: disk, title: "free part of the fullest disk, percent", metric: health.disk_free_percent, op: ">=", value: "${params.disk_min}"}
      - {id: clocks, title: "clocks apart, ms", metric: health.clocks_apart_ms, op: "<=", value: "${params.clocks_max}"}
      - {id: versions, title: different versions, metric: health.version_count, op: "==", value: 1}
      - {id: reads, title: reads of the admin API that were answered, metric: reads.answered, op: "==", value: "${reads.asked}", detail: "slowest ${reads.slowest_ms} ms (${reads.slowest})"}
      - {id: metadata, title: different answers about the topics, metric: told.views, op: "==", value: 1, detail: "${told.difference}"}

  - id: probe
    title: A small topic of its own can be created, written, read and deleted
    steps:
      - {id: tried, title: Create the topic, use: topic.create, with: {name: "/default/health-${run.id}", partitions: 3}}
      - {id: written, title: Write to it, use: message.produce, with: {stream: tried, topics: "${tried.kafka_names}", count: "${params.records}"}}
      - {id: read, title: Read it and judge, use: message.compare, with: {stream: tried}}
      - {id: spread, title: Read the balance, use: brokers.balance}
      - {id: removed, title: Delete the topic, use: topic.delete, with: {name: "${tried.name}"}}
    criteria:
      - {id: acked, title: records acknowledged, metric: written.acked, op: "==", value: "${params.records}", detail: "${written.error}; ${written.took_ms} ms"}
      - {id: in_log, title: records read, metric: read.in_log, op: "==", value: "${params.records}"}
      - {id: all, title: violations of any kind, metric: read.violations, op: "==", value: 0, detail: "${read.first_violation}"}
      - {id: balance, title: coefficient of variation of leaders, metric: spread.cv, op: "<=", value: "${params.cv_max}", detail: "${spread.vector}"}
      - {id: deleted, title: topics deleted, metric: removed.deleted, op: "==", value: 1}

  - id: illness
    title: A broker that ended is named, with what to do, and its return is seen
    steps:
      - {id: spare, title: Create a topic, use: topic.create, with: {name: "/default/ill-${run.id}"}}
      - {id: before, title: See that the cluster is healthy, use: cluster.health, until: {path: status, op: "==", value: healthy, within: 20s}}
      - {id: victim, title: Find a broker with a copy, use: broker.pick, with: {role: follower, topic: "${spare.name}"}}
      - {id: ended, title: Stop it, use: broker.stop, with: {broker: "${victim.name}"}}
      - {id: ill, title: Wait until health names it, use: cluster.health, until: {path: named, op: contains, value: "BROKER_FENCED node ${victim.node_id}", within: 20s}, otherwise: "health must say BROKER_FENCED"}
      - {id: behind, title: Wait until health names the topic, use: cluster.health, until: {path: named, op: contains, value: "PARTITIONS_UNDER_REPLICATED /default/ill-${run.id}", within: 20s}}
      - {id: back, title: Start it again, use: broker.restart, with: {broker: "${victim.name}", within: 20s}}
      - {id: well, title: Wait until the cluster is healthy, use: cluster.health, until: {path: status, op: "==", value: healthy, within: 30s}}
      - {id: tidied, title: Delete the topic, use: topic.delete, with: {name: "${spare.name}"}}
    guards:
      - {id: before, title: it was healthy before, metric: before.status, op: "==", value: healthy}
    criteria:
      - {id: status, title: health without it, metric: behind.status, op: "==", value: unhealthy}
      - {id: broker, title: findings name the broker, metric: behind.named, op: contains, value: "BROKER_FENCED node ${victim.node_id}", detail: "${behind.first}"}
      - {id: topic, title: findings name the topic, metric: behind.named, op: contains, value: "PARTITIONS_UNDER_REPLICATED /default/ill-${run.id}"}
      - {id: quorum, title: findings tell that no voter is to spare, metric: behind.codes, op: contains, value: QUORUM_WITHOUT_SPARE}
      - {id: remedy, title: there is a remedy, metric: behind.remedy, op: "!=", value: none, detail: "${behind.remedy}"}
      - {id: alive, title: brokers that are alive, metric: behind.brokers_alive, op: "==", value: "${behind.brokers - 1}"}
      - {id: offline, title: partitions without a leader, metric: behind.offline, op: "==", value: 0, timed: true}
      - {id: recovered, title: health after its return, metric: well.status, op: "==", value: healthy, detail: "${well.first}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}

always:
  - {id: clean_probe, title: Delete what is left, use: topic.delete, with: {name: "/default/health-${run.id}", missing_ok: true}}
  - {id: clean_ill, title: Delete what is left, use: topic.delete, with: {name: "/default/ill-${run.id}", missing_ok: true}}
