title: '{{ actor.name if actor else "Someone" }} commented on the {{ product }}'
body: '{{ text }}'
