{{/* Prints a quantity of Kubernetes, such as 0.5Gi or 250m, as a plain number. Prints nothing for any other text. */}}
{{- define "moldau.quantity" }}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
      "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 }}
{{- $number := regexFind `^([0-9]+\.?[0-9]*|\.[0-9]+)` . }}
{{- $suffix := trimPrefix $number . }}
{{- if and $number (hasKey $factors $suffix) }}{{ mulf $number (get $factors $suffix) }}
{{- else if and $number (regexMatch `^[eE][-+]?[0-9]{1,2}$` $suffix) }}{{ float64 . }}
{{- end }}
{{- end }}

{{/* (name, value, minimum): prints the value as a plain number, or fails. */}}
{{- define "moldau.checkedQuantity" }}
{{- $name := first . }}{{ $value := index . 1 }}{{ $minimum := last . }}
{{- $number := include "moldau.quantity" (toString $value) }}
{{- if not $number }}
{{- $examples := contains "cpu" $name | ternary "250m, 0.5 or 2" "512Mi, 1.5Gi or 2G" }}
{{- fail (printf "%s is %s, but must be a quantity such as %s." $name (toJson $value) $examples) }}
{{- else if lt (float64 $number) (include "moldau.quantity" $minimum | float64) }}
{{- $hint := hasSuffix "m" (toString $value) | ternary " The suffix m means thousandths." "" }}
{{- fail (printf "%s is %s, but must be at least %s.%s" $name (toJson $value) $minimum $hint) }}
{{- end }}
{{- $number }}
{{- end }}
