user: shop
password: ENC[AES256_GCM,data:8vYNT5In/jOGVZThIw==,iv:v9CrjnwbDiTmi248OsV8OMF1wDA4pM8kd2e+U0eUs5g=,tag:PGwAuGQivMjxLYwQ4+4PVg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBLcFF0MkR6YWhkaXl3NE82
            NGVlbEY2Z2dHdGpwdHF2Vi9xK21VRGx1TkY4CnBvK1ZuMFRhTjZHUVZKaWVJL2Fs
            bHBZVlZoUXpXMENJbHM1OHRuQkUrSFUKLS0tIEpHYktwaG1mUmlaR3V5ZlpZb1lZ
            THRuSmJ2TFFiRjJTNkxVUDI0UzZUaEUKhwjedF7nSe3RBllK+aRv6Kq665YSC4OW
            m20l6yoWkf2xzdNj715gw8W1E+RlJ1ESBImhFh6WOPb/D/xZ7HBR8g==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBjUHp6MnRoNjdrRlozS3Qr
            ekt0Sy9tWUtIdzNLSGdxSStKOHVPNWpXbUEwCldtNjhnKy9IMkdBMTNWTVE0MytL
            eEF2WkNyWlp4QmpXMWdyUDRka2FFa2sKLS0tIHpKNjlKWkZUa1BOaFF3V2VJQlRN
            RnpXQWxuRFZHMElwWGN5T2RxSW5XUmMKc7lbDJdgcDH+2STqYgaAIpufBU+gjMej
            2Cs+mCplRts7muKbDev4wqKN4mbMO9Hn815q/bjty9wGymSUyakfOg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    encrypted_regex: ^password$
    lastmodified: "2026-12-29T04:29:57Z"
    mac: ENC[AES256_GCM,data:M35hRQQb+zUA/u9b5BhTTnpAtWXU3WJ7QiBS4yamJQqcDYl00WgTR4oAeBcsK/MYTawBn2Nbi5jV8DHguHO5G6lQa2EpK53IU551QZmp22G40rmX36O3jraldIVdpugF6EBPIn88lGOX6XKQpI8lXsMxLlz9n/VNkfKMkeeQjOM=,iv:bx5/aKD2zr5Ey4aTsuG86oHWEiX6nnvj0pB/BstGm60=,tag:aMQ8toI+VELurYhaN9UPWg==,type:str]
    mac_only_encrypted: true
    version: 3.13.1
