name: Smoke

# Each job installs Tidings in one of the manual's ways, and delivers an email.
on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: smoke-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  smoke:
    name: deploy/smoke ${{ matrix.way }}
    strategy:
      fail-fast: false
      matrix:
        way: [trial, small, production, systemd]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      WAY: ${{ matrix.way }}
      BRIDGE: 172.17.0.1 # this machine, both for containers and for units
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Start the backing services
        if: matrix.way == 'production' || matrix.way == 'systemd'
        run: |
          docker run --detach --name db --publish "$BRIDGE:5432:5432" \
            --env POSTGRES_USER=admin --env POSTGRES_PASSWORD=secret --env POSTGRES_DB=tidings \
            docker.io/library/postgres:17 -c max_connections=200
          docker run --detach --publish "$BRIDGE:6379:6379" docker.io/valkey/valkey:8 valkey-server --appendonly yes
          docker run --detach --publish "$BRIDGE:5672:5672" \
            --env RABBITMQ_DEFAULT_USER=tidings --env RABBITMQ_DEFAULT_PASS=secret --env RABBITMQ_DEFAULT_VHOST=tidings \
            docker.io/library/rabbitmq:4
          timeout 60 sh -c 'until docker exec db pg_isready --host 127.0.0.1; do sleep 1; done'
      - name: Let root deploy to this machine over SSH
        if: matrix.way == 'systemd'
        run: |
          sudo apt-get update
          sudo apt-get install --yes openssh-server python3-venv
          sudo systemctl start ssh
          sudo sh -ec 'install -d -m 700 /root/.ssh && cd /root/.ssh
            ssh-keygen -q -t ed25519 -N "" -f id_ed25519
            cat id_ed25519.pub >>authorized_keys
            ssh-keyscan localhost >>known_hosts
            python3 -m venv /opt/uv && /opt/uv/bin/pip install uv && ln -s /opt/uv/bin/uv /usr/local/bin/uv'
      - name: Install, and deliver an email
        run: |
          sudo git config --global --add safe.directory "$PWD"
          sudo deploy/smoke "$WAY" --database "postgresql://admin:secret@$BRIDGE/tidings" \
            --cache "redis://$BRIDGE:6379/0" --broker "amqp://tidings:secret@$BRIDGE:5672/tidings"
