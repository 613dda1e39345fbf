title: '{{ code }} é o seu código'
body: 'Vale por {{ valid_minutes }} {{ "minuto" if valid_minutes == 1 else "minutos" }}. Não o informe a ninguém.'
manner: {sound: default}
