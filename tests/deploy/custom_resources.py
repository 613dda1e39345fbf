"""Schemas of the chart's resources that are not part of Kubernetes, from their documentation.

KEDA: https://keda.sh/docs/latest/reference/scaledobject-spec/ and
https://keda.sh/docs/latest/scalers/rabbitmq-queue/. The Prometheus operator:
https://prometheus-operator.dev/docs/api-reference/api/.
"""

TEXT = {"type": "string", "minLength": 1}
TEXTS = {"type": "object", "additionalProperties": {"type": "string"}}


def _object(required, **optional):
    return {
        "type": "object",
        "additionalProperties": False,
        "required": list(required),
        "properties": required | optional,
    }


def _many(item):
    return {"type": "array", "minItems": 1, "items": item}


_RABBITMQ = _object(
    {
        "protocol": {"enum": ["amqp", "http", "auto"]},
        "queueName": TEXT,
        "mode": {"enum": ["QueueLength", "MessageRate"]},
        "value": {"type": "string", "pattern": r"^[0-9]+$"},
    }
)
_RULE = _object({"expr": TEXT}, alert=TEXT, record=TEXT, labels=TEXTS, annotations=TEXTS, **{"for": TEXT})

SPECS = {
    "TriggerAuthentication": _object(
        {"secretTargetRef": _many(_object({"parameter": TEXT, "name": TEXT, "key": TEXT}))}
    ),
    "ScaledObject": _object(
        {
            "scaleTargetRef": _object({"name": TEXT}),
            "minReplicaCount": {"type": "integer", "minimum": 0},
            "maxReplicaCount": {"type": "integer", "minimum": 1},
            "triggers": _many(
                _object(
                    {
                        "type": {"const": "rabbitmq"},
                        "metadata": _RABBITMQ,
                        "authenticationRef": _object({"name": TEXT}),
                    }
                )
            ),
        }
    ),
    "ServiceMonitor": _object(
        {
            "selector": _object({"matchLabels": TEXTS}),
            "endpoints": _many(
                _object(
                    {"port": TEXT, "path": TEXT},
                    interval=TEXT,
                    honorLabels={"type": "boolean"},
                    authorization=_object({"credentials": _object({"name": TEXT, "key": TEXT})}),
                )
            ),
        }
    ),
    "PrometheusRule": _object(
        {"groups": _many(_object({"name": TEXT, "rules": _many(_RULE)}, interval=TEXT))}
    ),
}
