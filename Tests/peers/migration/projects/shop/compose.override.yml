services:
  web:
    environment:
      GREETING: ${GREETING:-welcome}
    volumes: ["receipts:/receipts"]
volumes:
  receipts:
