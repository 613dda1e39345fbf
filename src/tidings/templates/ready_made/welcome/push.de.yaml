title: 'Willkommen{% if name|default("") %}, {{ name }}{% endif %}'
body: 'Ihr Konto ist bereit.'
link: '{{ link }}'
