extends:
  - recommended-strict # warnings are errors
telemetry: "off"
