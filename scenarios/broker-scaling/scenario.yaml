# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: broker-scaling
title: Scale a live cluster up and down, and move a reliable topic, under load
description: >-
  Three brokers with 12 reliable topics under steady load. A fourth broker joins and takes its share; it is drained and
  removed again, once as an ordinary broker and once while it is the controller; then a topic changes its owner, and its
  data, while it is written and read, and keeps its 200 records at contiguous offsets.
setups: [process, container, compose, netns, kubernetes, attach, kafka]
deadline: 6m

# The three run on one cluster, with their parameters, steps and criteria. A name stands for a shipped scenario. To use
# a copy of yours, give the path of its file.
aspects:
  - include: scale-up
  - include: scale-down
  - include: reliable-topic-move
