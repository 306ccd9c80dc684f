PASSWORD: |
    a$b "c" \n #d
PORT: 8080
