title: 'Welcome{% if name %}, {{ name }}{% endif %}'
body: 'Your account is ready.'
link: '{{ link }}'
