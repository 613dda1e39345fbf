text: '{{ code }} is your code. It is valid for {{ valid_minutes }} {{ "minute" if valid_minutes == 1 else "minutes" }}. Do not share it with anyone.'
