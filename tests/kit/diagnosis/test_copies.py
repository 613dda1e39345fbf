"""RabbitMQ nodes that lack copies of queues."""

import pytest

from tidings.kit.diagnosis.rabbitmq import check_queue_replicas


@pytest.mark.parametrize(
    ("running", "members", "lacking"),
    [
        pytest.param("a", {"email.queue": "a"}, "", id="a single node"),
        pytest.param("ab", {"email.queue": "abc"}, "", id="one of three nodes is down"),
        pytest.param(
            "abcde", {"email.queue": "abc", "push.queue": "cde"}, "", id="three copies on five nodes"
        ),
        pytest.param("abd", {"email.queue": "abc", "push.queue": "abc"}, "d", id="a replaced node"),
        pytest.param(
            "abd", {"email.queue": "ab"}, "d", id="a replaced node, after the old one was forgotten"
        ),
        pytest.param("abc", {"email.queue": "a"}, "bc", id="a cluster that was one node"),
        pytest.param("abc", {"classic": ""}, "", id="a queue without copies by design"),
    ],
)
def test_nodes_without_queue_copies(running, members, lacking):
    """A queue needs three copies on running nodes, or one on each if there are fewer nodes."""
    found = list(check_queue_replicas(running, members, vhost="tidings"))
    assert [one.subject for one in found] == [f"copies on {node}" for node in lacking]
    for one in found:
        node = one.subject[-1]
        assert f"`rabbitmq-queues grow {node} all --vhost-pattern '^tidings$'`" in one.remedy
