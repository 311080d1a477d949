{{- /* The rules that span several values. values.schema.json has the others. */ -}}
{{- if and .Values.auth.password .Values.auth.existingSecret }}
{{- fail "set auth.password or auth.existingSecret, not both" }}
{{- end }}
{{- $settings := .Values.settings | default dict }}
{{- $isOff := "^(?i)(false|no|off|0)$" }}
{{- $hasCertificates := and .Values.tls.mutual (not (regexMatch $isOff (toString $settings.tls_required))) }}
{{- if not (or (include "kvorum.passwordSecret" .) $hasCertificates (regexMatch $isOff (toString $settings.protected_mode))) }}
{{- fail "set auth.existingSecret or auth.password; for a cluster that anyone in the network may use, set settings.protected_mode=false" }}
{{- end }}
{{- if and .Values.tls.issuerRef .Values.tls.existingSecret }}
{{- fail "set tls.issuerRef or tls.existingSecret, not both" }}
{{- end }}
{{- if and .Values.tls.issuerRef (not .Values.tls.issuerRef.name) }}
{{- fail "tls.issuerRef needs a name" }}
{{- end }}
{{- if and .Values.tls.mutual (not (include "kvorum.tlsSecret" .)) }}
{{- fail "tls.mutual needs tls.existingSecret or tls.issuerRef" }}
{{- end }}
{{- if and .Values.spread.minDomains (ne .Values.spread.zones "required") }}
{{- fail "spread.minDomains needs spread.zones=required" }}
{{- end }}
{{- $managed := "^(bind.*|config|data|host|init|join|no_bootstrap|node|peers|redis_cluster|sentinel|zone|(http_|peer_|probe_|redis_cluster_|sentinel_)?port|(peer_secret|requirepass|password)(_file)?|tls(_ca|_certificate|_clients_prove|_key)?)$" }}
{{- range $key, $_ := .Values.settings }}
{{- if regexMatch $managed $key }}
{{- fail (printf "settings.%s is managed by the chart; see values.yaml" $key) }}
{{- end }}
{{- end }}
