PASSWORD: ENC[AES256_GCM,data:kaEVFSHu55vCuOIiaV4=,iv:xzcobQ4q6gYDzJpwoxZ5QjZXgQCUoWm5wYsWnZ8Qp0U=,tag:RDvxoBBK3SNN2sg6X+1HXQ==,type:str]
PORT: ENC[AES256_GCM,data:jn/PLw==,iv:PCe2av/xWhHGLrvYjJH7xfXsvPNRr5aHU+GZdsgPDJU=,tag:n9IsLwRKw9QqM8UDsicCQA==,type:int]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBXSk9iQndDc0orMWJqd0Vq
            clNiTGF0YXY2RHFOeCtLZ2FhYUZFSlk1YndVCjlPWWdZU0R3TGcrRkJJclZSM1Fr
            MDA5bjdFV3lXZ09scFNxdlcyZ2ZocDQKLS0tIDZwTlJnaXRCOXk1ZllBOWlEMWpM
            dW9veWx1cXJLeGd4SGQ3emxyeks2akEKkQkDm3WLZA830rGTYdO7SMvF7YRyV7lW
            AMkOBrYrdGif+HJ9C2/w0FSDwXZQAw2nMEnPHvSnYA8ISwlkHTm02w==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBpTW0xcXEwQXhqc1VPVG1M
            MlhHODVTNHdWWFRGc2VsTzRYTnNzNmM0a0hVCk5lc1JINlVMdUtVTGtpc0ZxeXdY
            cnNPU2pnR0NmN2szRUVDQUd4V3lqRTAKLS0tIGl2K2ZwTXpNQXhOdjE4UnoxV1ow
            cllCemtOcW1lRzhENy9kQml1MDNRM0kKGPsErVERVa4DvKG07YFRXuHb6UB7/7ON
            8XyPuYOtNuUTcw7fIaGyS8BSdVzns98TefbfgJS6MdIprN49iQ0o3Q==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    lastmodified: "2026-12-29T04:29:57Z"
    mac: ENC[AES256_GCM,data:BN6ul7QzIGComqktt/gDft2fXnTRdotaorZe8ojnWksmShjig96OBbM4s0cwr2hm6c5Aa7xEgni4Iclx8N/qTAEKCJEPFSoza3BotnlzGVi7Zc6422Juuw+HnUvJiP83K2Z8Mm19DyIo+3Odk0ImfoQDYBQIjmAYsEGCrpq4c7c=,iv:sso/he/VgeWMA9UO0xfM1hohFsqFCbxCsuB+m6uQJgc=,tag:T8ghNS3ctfkpyagd3sTSPw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
