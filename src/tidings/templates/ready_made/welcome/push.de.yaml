title: 'Willkommen{% if name %}, {{ name }}{% endif %}'
body: 'Ihr Konto ist bereit.'
link: '{{ link }}'
