import os

import psycopg
import redis


def password():
    with open(os.environ.get("DB_PASSWORD_FILE", "/run/secrets/db_password")) as f:
        return f.read().strip()


def db():
    return psycopg.connect(
        host=os.environ["DB_HOST"],
        dbname=os.environ["DB_NAME"],
        user=os.environ["DB_USER"],
        password=password(),
        connect_timeout=3,
    )


queue = redis.Redis(host=os.environ["REDIS_HOST"], socket_connect_timeout=3, socket_timeout=30)
