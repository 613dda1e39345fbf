title: 'Boas-vindas{% if name %}, {{ name }}{% endif %}'
body: 'Sua conta está pronta.'
link: '{{ link }}'
