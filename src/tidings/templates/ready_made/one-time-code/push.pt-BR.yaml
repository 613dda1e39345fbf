title: '{{ code }} é o seu código'
body: 'Vale por {{ valid_minutes }} minutos. Não o informe a ninguém.'
manner: {sound: default}
