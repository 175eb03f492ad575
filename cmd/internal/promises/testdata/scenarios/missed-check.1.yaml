# A check that does not hold.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - cluster.status:
    expect: voter_count == 5
