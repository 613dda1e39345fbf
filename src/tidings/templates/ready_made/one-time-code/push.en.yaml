title: '{{ code }} is your code'
body: 'Valid for {{ valid_minutes }} {{ "minute" if valid_minutes == 1 else "minutes" }}. Do not share it with anyone.'
manner: {sound: default}
