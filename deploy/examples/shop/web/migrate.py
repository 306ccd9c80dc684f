from shop import db

steps = [
    "create table orders (id serial primary key, item text not null)",
    "alter table orders add done boolean not null default false",
    "alter table orders add created timestamptz default now()",
]
with db() as c:
    c.execute("create table if not exists migrations (n int primary key)")
    have = c.execute("select coalesce(max(n), 0) from migrations").fetchone()[0]
    for n, step in enumerate(steps, 1):
        if n > have:
            c.execute(step)
            c.execute("insert into migrations values (%s)", (n,))
            print("migration", n, step, flush=True)
print("database is at", len(steps), flush=True)
