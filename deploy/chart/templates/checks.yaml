{{- $found := list (include "tidings.checkValues" .) (include "tidings.checkSettings" .) (include "tidings.checkQuotes" .) (include "tidings.checkSecret" .) }}
{{- with join "\n" $found | splitList "\n" | compact }}
{{- fail (print "Tidings cannot start with these values.\n  " (join "\n  " .)) }}
{{- end }}
