title: '{{ code }} ist Ihr Code'
body: 'Gilt {{ valid_minutes }} {{ "Minute" if valid_minutes == 1 else "Minuten" }}. Geben Sie ihn niemandem weiter.'
manner: {sound: default}
