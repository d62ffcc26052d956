# Three nodes that share the space `bank`, a page that is an agent of it, and a signaller by which its tabs meet:
#
#   docker compose -f examples/cluster/compose.yaml up --detach
#   docker compose -f examples/cluster/compose.yaml exec alpha synod space create bank    # only the first time
#   docker compose -f examples/cluster/compose.yaml up --wait
#   docker compose -f examples/cluster/compose.yaml exec beta synod space members
#   TOKEN=$(docker compose -f examples/cluster/compose.yaml exec alpha synod web token --role write)
#   echo "http://127.0.0.1:7600/files/#$TOKEN"
#
# Open that link in two tabs. The first tab of a browser takes the identity in `.identity.json`; in a second
# browser open /files/?new#TOKEN, as two peers of one identity do not see each other.
#
# The three run the same command, in any order. One that loses its volume takes its own place again (docs/operating/deploy.md).
#
# The image is built from this checkout, unless SYNOD_IMAGE names another one with `synod` and `sh` on its path.
# `--wait` returns when all are healthy, which means that each node knows a leader of every space that it
# is in and has caught up with it.
x-node: &node
  image: &image ${SYNOD_IMAGE:-synod:latest}
  # The service `folders` pulls or builds the image. Builds of one tag by several services would collide.
  pull_policy: never
  restart: unless-stopped
  # A stopping node drains for up to 20 s (--drain), and then hands over its work.
  stop_grace_period: 45s
  depends_on:
    folders: { condition: service_completed_successfully }
  healthcheck: &healthcheck
    test: ["CMD", "synod", "status", "--ready"]
    interval: 2s
    timeout: 10s
    retries: 30
    start_period: 10s

x-environment: &environment
  SYNOD_DATA: /data
  SYNOD_NO_MDNS: "true"
  SYNOD_LISTEN: /ip4/0.0.0.0/tcp/4001

x-replica: &replica
  <<: *node
  command:
    - synod
    - run
    - /programs/bank.pl
    - --cluster=bank
    - --cluster-peer=172.30.7.2:4001,172.30.7.3:4001,172.30.7.4:4001
    - --cluster-secret=/secrets/cluster
    # Plain HTTP will do, as only this host and these containers reach it.
    - --web=0.0.0.0:7600
    - --web-plain
    - --web-host=alpha,beta,gamma
    - --web-files=/site

services:
  # Makes the secret, once. New volumes are root's, and nodes do not run as root.
  folders:
    image: *image
    build:
      context: ../..
      dockerfile: packaging/Containerfile
    user: root
    network_mode: none
    volumes: [secrets:/secrets, site:/site]
    command:
      - sh
      - -ec
      - |
        chmod 1777 /site
        [ -s /secrets/cluster ] || head -c 32 /dev/urandom | base64 > /secrets/cluster

  alpha:
    <<: *replica
    environment: { <<: *environment, SYNOD_NODE: alpha }
    ports: ["127.0.0.1:7600:7600"]
    networks: { cluster: { ipv4_address: 172.30.7.2 } }
    volumes: [alpha:/data, secrets:/secrets:ro, site:/site:ro, ../bank.pl:/programs/bank.pl:ro]

  beta:
    <<: *replica
    environment: { <<: *environment, SYNOD_NODE: beta }
    networks: { cluster: { ipv4_address: 172.30.7.3 } }
    volumes: [beta:/data, secrets:/secrets:ro, site:/site:ro, ../bank.pl:/programs/bank.pl:ro]

  gamma:
    <<: *replica
    environment: { <<: *environment, SYNOD_NODE: gamma }
    networks: { cluster: { ipv4_address: 172.30.7.4 } }
    volumes: [gamma:/data, secrets:/secrets:ro, site:/site:ro, ../bank.pl:/programs/bank.pl:ro]

  # Builds the page that alpha serves, and ends.
  page:
    image: docker.io/library/node:22-slim
    volumes: [site:/site, ./page:/source/examples/cluster/page:ro, ../../clients/js:/source/clients/js:ro]
    command:
      - sh
      - -ec
      - |
        cp -r /source/. /build
        cd /build/examples/cluster/page
        npm install --install-links --ignore-scripts --no-audit --no-fund
        npm run build
        cp -r dist/* /site

  # A node of no space. It passes gossip on between tabs and the others, and relays for tabs until they speak by WebRTC.
  signaller:
    <<: *node
    depends_on:
      folders: { condition: service_completed_successfully }
      page: { condition: service_completed_successfully }
    environment:
      <<: *environment
      SYNOD_NODE: signaller
      SYNOD_LISTEN: /ip4/0.0.0.0/tcp/4001,/ip4/0.0.0.0/tcp/4002/ws
      SYNOD_PEER: /ip4/172.30.7.2/tcp/4001,/ip4/172.30.7.3/tcp/4001,/ip4/172.30.7.4/tcp/4001
    ports: ["127.0.0.1:4002:4002"]
    networks: { cluster: { ipv4_address: 172.30.7.5 } }
    volumes: [signaller:/data, site:/site]
    healthcheck:
      <<: *healthcheck
      test: ["CMD", "sh", "-c", "synod status --ready && test -s /site/.peers.json"]
    # Browsers reach it by the published port, and not by its own address.
    command:
      - sh
      - -ec
      - |
        rm -f /site/.peers.json
        ( until synod peer files --out /site --host 127.0.0.1 2>/dev/null; do sleep 0.5; done ) &
        exec synod up --relay

# The same addresses after every restart, so that the nodes find one another again.
networks:
  cluster:
    ipam:
      config: [{ subnet: 172.30.7.0/24 }]

volumes:
  alpha:
  beta:
  gamma:
  secrets:
  signaller:
  site:
