# Of which YAML makes others.
services:
  numbers:
    image: redis
    environment: {ROUND: 1.10, OCTAL: 0644, HEX: 0x1F, THOUSAND: 1_000, EXPONENT: 1e3, DATE: 2020-01-02}
