base:
    password: ENC[AES256_GCM,data:ezdW6Pp+zA2hyKR2iw==,iv:p9izkmHRoKFb6fjGWwTCTBR7fY1jNjziR4LU0oYr3zc=,tag:uUORDSTtKC0yEZfWM7YivQ==,type:str]
shop:
    !!merge <<:
        password: ENC[AES256_GCM,data:ujMA+1xbVZV0HwSlwg==,iv:qoBYBq8TUKV5ta/1m7NF0CTdMs3u3TAa4DxgEY0BcFU=,tag:ZfqbsxHpqBokqvINqTI8bQ==,type:str]
    key: ENC[AES256_GCM,data:GILt,iv:8XOyZXRNBLR91EAY1Qd07j5VzaTOBp3LH4sGzN+WY7s=,tag:7tnquHFUtONP+kkkLzFpEQ==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBXRHdVdTFqd2htOS9SL0N5
            VTU5SUtTS1Z5dklqb3JZbGUvOXQyb292ZVFvCmluWktHQ3lKREJBWjNmaFRjaENm
            YlRycldxbnAyTE9DVzlOczgwZUY3YkkKLS0tIEhEZ3pCL0NyS2o0Q2xFWk1DUTA5
            SkExclZIdVVmZlVBWkZIeHNJU3BUbGMKiYvbb7t6nsRnkFY7r7Yqp66OAivv+uI0
            1XSDC0A8gong22HdqUIJ5fC7t6kbJ3RYjpizox8iVbI1cBHHQg2U2A==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBTRXY3VlVkaHlxOUVpTlFS
            WFVwUlh4NXBpUklTUGFOcW0rc0NaRzJKSG1zCkswMkxzcDdpOXhuanpDSWZpa3o0
            Qm94Z2s4YmN1Sll2NlNRR1pyaUJ4YlEKLS0tIGlDQkgwTXBua1NtR1ZEQXFhYUx1
            NnMrRnRTNUZrMWttcEx2TWhOZGV0RmcKfsl3dKln6wvkM1xKwmhVD9blYgv/G8FF
            z8zQv7cg3AQ2N0QjFbKwvcj1sVZIAMtLPK1+3Pq/JBX6nYXTvWh+wQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    lastmodified: "2026-12-29T07:37:29Z"
    mac: ENC[AES256_GCM,data:XNngzD/kjX90qSH8ujbWVqwUV1M68Hnj5PX7Gt5jwYCDzvsfnt4ub/Kg+bAqP8FAxfcmcXQlZvtvbobk9b2HZWRB1/50zwUbbWSYhl/QRxkWejNDUlZN63VfDjnLQ1VawKkHG/D4qfDuJzZWSg1rO0VA+7dgGvFVAADBI8HTq+M=,iv:4+NlG1sj9rHLw7VPCe4DQ7xBYTjvNUHEfME9Ybdr53o=,tag:qLdFLkwa6xBOBbfn701TCA==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
