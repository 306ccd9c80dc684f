FROM django:3
WORKDIR /app
COPY . .
EXPOSE 8000
CMD ["python3", "-m", "gunicorn", "--bind", ":8000", "photos"]
