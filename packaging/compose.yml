# Three nodes on one machine, for trials: a cluster that survives the loss of a machine needs three of them.
#
#     export QUORATE_SECRET=$(head -c 32 /dev/urandom | base64)
#     docker compose -f packaging/compose.yml up --detach     # or podman-compose
#     quorate status --endpoint http://localhost:4001         # or 4002, 4003
#
# It builds the image quorate if the machine does not have it, or with --build.
x-node: &node
  image: quorate
  build:
    context: ..
    dockerfile: packaging/Containerfile
  restart: unless-stopped
  stop_grace_period: 30s
x-options: &options
  QUORATE_MEMBERS: 1=node1:7001,2=node2:7001,3=node3:7001
  # No HTTPS and no accounts: the ports below are published on loopback only.
  QUORATE_SECURE: "false"
  QUORATE_SECRET: ${QUORATE_SECRET:?is the secret that the nodes share}

services:
  node1:
    <<: *node
    environment: {<<: *options, QUORATE_ID: 1, QUORATE_HTTP_ADVERTISE: "localhost:4001"}
    ports: ["127.0.0.1:4001:4001"]
    volumes: ["node1:/var/lib/quorate"]
  node2:
    <<: *node
    environment: {<<: *options, QUORATE_ID: 2, QUORATE_HTTP_ADVERTISE: "localhost:4002"}
    ports: ["127.0.0.1:4002:4001"]
    volumes: ["node2:/var/lib/quorate"]
  node3:
    <<: *node
    environment: {<<: *options, QUORATE_ID: 3, QUORATE_HTTP_ADVERTISE: "localhost:4003"}
    ports: ["127.0.0.1:4003:4001"]
    volumes: ["node3:/var/lib/quorate"]

volumes:
  node1:
  node2:
  node3:
