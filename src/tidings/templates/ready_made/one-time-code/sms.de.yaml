text: '{{ code }} ist Ihr Code. Er gilt {{ valid_minutes }} {{ "Minute" if valid_minutes == 1 else "Minuten" }}. Geben Sie ihn niemandem weiter.'
