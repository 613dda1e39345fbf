text: 'Use {{ code }} para entrar. Vale por {{ valid_minutes }} {{ "minuto" if valid_minutes == 1 else "minutos" }}. Nunca envie a outra pessoa.'
