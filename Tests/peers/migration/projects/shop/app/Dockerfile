FROM django:3
WORKDIR /app
COPY . .
ENV DJANGO_SETTINGS_MODULE=orders.settings
EXPOSE 8000
CMD ["python3", "-m", "gunicorn", "--bind", ":8000", "--preload", "orders.site"]
