title: '{{ code }} ist Ihr Code'
body: 'Gilt {{ valid_minutes }} Minuten. Geben Sie ihn niemandem weiter.'
manner: {sound: default}
