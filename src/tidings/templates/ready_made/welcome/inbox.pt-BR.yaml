title: 'Boas-vindas{% if name|default("") %}, {{ name }}{% endif %}'
body: 'Sua conta está pronta.'
link: '{{ link }}'
