title: '{{ code }} is your code'
body: 'Valid for {{ valid_minutes }} minutes. Do not share it with anyone.'
manner: {sound: default}
