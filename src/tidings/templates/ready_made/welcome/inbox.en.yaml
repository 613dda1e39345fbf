title: 'Welcome{% if name|default("") %}, {{ name }}{% endif %}'
body: 'Your account is ready.'
link: '{{ link }}'
