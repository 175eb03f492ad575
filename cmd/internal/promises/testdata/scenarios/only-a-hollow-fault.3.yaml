# Its only fault lacks a for.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - network.slow: {broker: follower, delay: 10ms}
