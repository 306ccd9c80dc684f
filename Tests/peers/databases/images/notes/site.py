"""A site whose notes each have a row and an uploaded file. Its maintenance page covers only the start page."""

import os
from pathlib import Path

from django.apps import apps
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

application = get_wsgi_application()
Note = apps.get_model("notes.Note")
UPLOADS = Path("/uploads")
CLOSED = UPLOADS / ".closed"


def start_page(request):
    return HttpResponse("back soon", status=503) if CLOSED.exists() else notes(request)


def notes(request):
    if request.method == "POST":
        note = Note.objects.create(text=request.body.decode())
        (UPLOADS / note.text).write_text(note.text)
    return HttpResponse(" ".join((UPLOADS / note.text).read_text() for note in Note.objects.order_by("text")))


def maintenance(request):
    if request.body == b"on":
        CLOSED.touch()
    else:
        CLOSED.unlink(missing_ok=True)
    return HttpResponse()


urlpatterns = [
    path("", start_page),
    path("notes", notes),
    path("maintenance", maintenance),
    path("release", lambda request: HttpResponse(os.environ["RELEASE"])),
]
