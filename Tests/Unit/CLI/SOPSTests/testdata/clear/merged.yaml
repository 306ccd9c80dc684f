base:
    password: correct-horse
shop:
    !!merge <<:
        password: correct-horse
    key: !!binary AP/+
