{{- $name := include "kvorum.name" . }}
{{- range $port, $tls := .Values.tls }}
{{- if $tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $port }}
  labels: {{ include "kvorum.labels" $ }}
spec:
  secretName: {{ include "kvorum.tlsSecret" (list $ $port) }}
  issuerRef: {{ toJson $tls.issuerRef }}
  commonName: {{ $name }}-{{ $port }}
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  dnsNames:
    - "*.{{ $name }}-nodes.{{ $.Release.Namespace }}.svc"
    {{- if eq $port "client" }}
    - {{ $name }}
    - {{ $name }}.{{ $.Release.Namespace }}
    - {{ $name }}.{{ $.Release.Namespace }}.svc
    - localhost
    {{- range $tls.extraDnsNames }}
    - {{ toJson . }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
