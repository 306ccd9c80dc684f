#ENC[AES256_GCM,data:YJmOqOeyNvq3xQ==,iv:08DW3UCLZZCAkBhbbxwOE4lOJyez/8TZRj9qVGkbzcM=,tag:FBlt7U0EmMUfuagDpHhBwQ==,type:comment]
text: ENC[AES256_GCM,data:T4MCe1Cd8AVjpNQ=,iv:aw46s82IH1XMaecLFttNYUdKAzY+F2r6dUY6asL8tAI=,tag:+AWDSx8g6WcAseKOm82idQ==,type:str]
count: ENC[AES256_GCM,data:Tb4=,iv:dDPHb6wMvvrzjxJ1AqHfrj6Bx5m9FvswWZxueKwGERM=,tag:X3NBU83gnFyqhmcW51LQzw==,type:int]
ratio: ENC[AES256_GCM,data:kcGKWg==,iv:CpvFPQ8FUDJxHbNcVCrccAS4Ndyfw5pKfjEmRY1cBBo=,tag:pGJhHDriXduYjmrkSQuR8Q==,type:float]
tiny: ENC[AES256_GCM,data:iXBactllv+WSpvM=,iv:XK77bcXJwxRycK+OA2975IW+xFloDz5L5ZipO3KLNbg=,tag:jQwTawO5gY3QYxXwfoEMgA==,type:float]
day: ENC[AES256_GCM,data:l3I6R96ZrrSsmpx2cx6FknIY9hY=,iv:Nu750qDTAhF/nEXIcuB34f7Q+DN+fKSqSVnCJSqxfiI=,tag:jhjVDnHM6wOfkrPY4fX66w==,type:time]
nothing: null
"on": ENC[AES256_GCM,data:nXz8dw==,iv:Oos+jCS2XLzIOp1Houn9qfBOhrwz5v4yQ/Z7H9QbLlk=,tag:8StReNHHfrb0qWEHuYnsnQ==,type:bool]
digits: ENC[AES256_GCM,data:ILb6,iv:KZ1jQBMNnCiKviEmAtmM2gHH9odpy2pNbgdAsJAWrIM=,tag:f9oW4NOwkE1MEvk3vCx3/Q==,type:str]
lines: ENC[AES256_GCM,data:Xjc8i5gDGRI=,iv:3pNUcPZQExFhIzzn1kz+osjGTtisRN7Exf7MYe9q5Fk=,tag:+T+dIoUdG6UZe0fpislTpw==,type:str]
list:
    - ENC[AES256_GCM,data:u6RUU2lIDWgPGsWXK/NvHg6GjPo=,iv:rGZ62F+EFzWwq5ci67ljf1t+BcF6hBcPcUoGN/YLlXw=,tag:8sEePWn8mVPddbxWpbRQxw==,type:comment]
    - ENC[AES256_GCM,data:Cw==,iv:J9hJ57QOuvtBo9VuLFvl4HgU640Nf1ju+1NuE6QDNGA=,tag:XinCWkTq7FV40eefPsdRdA==,type:str]
    - deep:
        - ENC[AES256_GCM,data:Ow==,iv:ows4uYZDr5BrAzn0bln+iQIkt1jITxLUAU/SV8ysUM8=,tag:+Zr2K9Ycd4cLOwUX9qXUBg==,type:int]
        - - ENC[AES256_GCM,data:Jw==,iv:gRUYVXepftB4qXBcpbFYumV0axy89iexQMRKpFEsayI=,tag:ZyRoXYHsIVfJietyMqBMpA==,type:int]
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
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBVWmxCMmRBSkt3aWN4UmFv
            Sm51NzRwUWZrT3FJc3dBMm1vTFJMTDZFL0dZCm0wblRzQVplaEdKL0FIVUgyTmYx
            dnZOb05FWXdpeWNpb2FwQkNtUmRiSEkKLS0tIDFRTFd0YWJoSG8xZ21oYlpoSEVJ
            RFFJeXZ1ZEYrdXV4cXdaSFdKdGRmcFUKoI0gWWnKUX+0VuE9zfzPc2Z+LIqAhQ+F
            r0CZZkor9kxBwwzG7eBONV+tmsAZDR+PzH5xfX/y4SyHb/Ieyb6jFQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBDQ2NWYnRUOFhzaE40R1Bl
            ZmtFV2ZtVEJ1b29ZYmVheEJpM3BjYVhvakRnCkMwVmxSMVlpT1QzRU1waHE2dDFo
            UXF2TmpwemZ1ckZFSVFJUUV0OCs1OE0KLS0tIFhMQVhHazVSQkdVYVd2NFRCWWNn
            VkYyZ3I4Wk4yZFYwNmJ1YU4rOTFtd1kK/1mTeTmih/2nCSXuqLnDqT9KPz0Lu7Gm
            dOBJJfekfSASeA5OlWdk++9in8NhOpflQCpizwlRLesszIqJLCGHrA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    lastmodified: "2026-12-29T04:29:55Z"
    mac: ENC[AES256_GCM,data:4WTz0S3oRw35IKqMKnan/6DVbuR3ACiIl0UmgM3uCPN/MBGe/jrzJWHxdaUCqhtIh1F0d4lJ/QlXcMgQUovJNafRT2K39mZmQk28qc5o+SfaiKp/+5rUjgtEknk/5uE6/tAEJQBkr3EidoIdGkcTuX1TIU3LWklXZXf+wdAIxFI=,iv:wFDayg83E16ccYxkEZU1PvtkpbsTwz0x1RmQcTMFtO8=,tag:dk+ZA7pWq/GIkM7u3sAJyw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
---
second: ENC[AES256_GCM,data:gQvAjEnBa30=,iv:fReWIJlqwpPSBaQk09DZ4AyMKVXI5oo+mIGATM7GP6s=,tag:W0htrT0jUaAJIGFh+W40VQ==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBVWmxCMmRBSkt3aWN4UmFv
            Sm51NzRwUWZrT3FJc3dBMm1vTFJMTDZFL0dZCm0wblRzQVplaEdKL0FIVUgyTmYx
            dnZOb05FWXdpeWNpb2FwQkNtUmRiSEkKLS0tIDFRTFd0YWJoSG8xZ21oYlpoSEVJ
            RFFJeXZ1ZEYrdXV4cXdaSFdKdGRmcFUKoI0gWWnKUX+0VuE9zfzPc2Z+LIqAhQ+F
            r0CZZkor9kxBwwzG7eBONV+tmsAZDR+PzH5xfX/y4SyHb/Ieyb6jFQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age16e2zqcdmz2ywaqkn89dke803xldylqcz69ymg9cedw2wu08t43mqqtunr8
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBDQ2NWYnRUOFhzaE40R1Bl
            ZmtFV2ZtVEJ1b29ZYmVheEJpM3BjYVhvakRnCkMwVmxSMVlpT1QzRU1waHE2dDFo
            UXF2TmpwemZ1ckZFSVFJUUV0OCs1OE0KLS0tIFhMQVhHazVSQkdVYVd2NFRCWWNn
            VkYyZ3I4Wk4yZFYwNmJ1YU4rOTFtd1kK/1mTeTmih/2nCSXuqLnDqT9KPz0Lu7Gm
            dOBJJfekfSASeA5OlWdk++9in8NhOpflQCpizwlRLesszIqJLCGHrA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age19z9q0unf4f3nsut97yksrv4n0vm98zxzwvdaqe8kv5plds69pdds45f8v4
    lastmodified: "2026-12-29T04:29:55Z"
    mac: ENC[AES256_GCM,data:4WTz0S3oRw35IKqMKnan/6DVbuR3ACiIl0UmgM3uCPN/MBGe/jrzJWHxdaUCqhtIh1F0d4lJ/QlXcMgQUovJNafRT2K39mZmQk28qc5o+SfaiKp/+5rUjgtEknk/5uE6/tAEJQBkr3EidoIdGkcTuX1TIU3LWklXZXf+wdAIxFI=,iv:wFDayg83E16ccYxkEZU1PvtkpbsTwz0x1RmQcTMFtO8=,tag:dk+ZA7pWq/GIkM7u3sAJyw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
