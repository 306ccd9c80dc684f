user: shop
password: correct-horse
