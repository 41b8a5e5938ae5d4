apiRules:
  # Every page would list these as inherited.
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Exception)\.
      type: Member
