# a comment
text: 'a: "b" \ $c'
count: 12
ratio: 0.25
tiny: 1e-09
day: 2001-01-02T00:00:00Z
nothing: null
"on": true
digits: "007"
lines: |
    one
    two
list:
    # a comment in a list
    - x
    - deep:
        - 1
        - - 2
      empty: {}
    - []
open_unencrypted:
    - 1.5
    - 1e+30
    - -2.5e-07
    - 16
    - "yes"
    - "12"
    - false
    - 2001-01-02T03:04:05.1+01:00
    - 1.2.3
    - "é\U0001F600"
    - .inf
---
second: document
