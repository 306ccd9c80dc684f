user: shop
password: ENC[AES256_GCM,data:cy60FWE2itP+5U95Xg==,iv:BdXbnZwrFGmzDI1Pru6jkBPTsu0Gc5DjiaGWrD0U6lg=,tag:zqlL6o6t8+DRcKMr4o570g==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBXQUJQaWNPOWNwM0JoRytV
            VVZGd21BWUN6SUdvQTlvYWhTKy9aUlliWENrCklwL0NrUG5lUUdDTGJ3RzVHRWlo
            TC9WTjRCOXlmc1pXMnMwSkxYRkhVclEKLS0tIGZvSVNvMmdlWlhVdGo3U0E3OWZy
            OHhidVNBUjB1ZmFnTnUzWUZkS0ovNzQKaJXIXtCnmz1Fd5Pc0nOL/p00UUjSHSM1
            jnZsNBF/6KsP4tKT8q881kXtPycNANkFtWi8hdHAF5komsoi6sS6Ug==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBQcW80eHM2WGRUTGtPa01u
            Ymxucm1hVHRRUWJ1Yng2OFhVakFvTXpmVFFzCkc2L0REajBVOEs5c2tHT0pHOFNV
            eU9QWk1tVmp3YTB5R1Q5bHIvekNwVzQKLS0tIFg2QXBjZ1k1aElYSXRjOTJZZ2lv
            RHYzZ3B3cjJmaHpCWmdaWWEwc3lZc1EKKB5+VpuYvzcWEO24MMXUsujcuEyTNlPW
            F14LKgtplD3tn8E1SeA0Vy63tyOEYgfvvkqe0UndPC+xITySUqSpPQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    encrypted_regex: ^password$
    lastmodified: "2026-12-29T04:29:57Z"
    mac: ENC[AES256_GCM,data:wL4ocjyJs28cBfdLvEJ92biqwmcWQN5S+cWxnlTkqB8I3Cz9PW5V6N/Afrm0dS/kswtbzbVIlSGFb1Zk2xAoR+GypmW9X4Drfjo64qlS6K3UN8ueF+KC3Akqd2gQdRHfaDvJB3HIRhw0MBF9d94HpTuHDZBjh745lLTv8UGDu7c=,iv:O/lo/uPA43PVkW+3pfWc5m3eZjSWFN0xjAhA/uC5tiQ=,tag:Tu0PY46s5sr6/b9swEj6Pg==,type:str]
    version: 3.13.1
