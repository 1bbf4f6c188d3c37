"""The measurement of tests/bench/django_page, which starts PostgreSQL. Arguments: a directory, rounds, pages."""

from __future__ import annotations

import contextlib
import random
import statistics
import sys
import time
from pathlib import Path

import django
from django.conf import settings
from django.db import connections, models, transaction

import nodes

ROWS = 1000

settings.configure(USE_TZ=True, DEFAULT_AUTO_FIELD="django.db.models.AutoField", DATABASES={
    "default": {},
    "all nodes": {"ENGINE": "quorate.django"},
    "one follower": {"ENGINE": "quorate.django"},
    "postgresql": {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "NAME": "postgres", "USER": "bench"},
})
django.setup()


class Article(models.Model):
    title = models.CharField(max_length=100)
    text = models.TextField()
    views = models.IntegerField(default=0)
    written = models.DateTimeField(auto_now_add=True)

    class Meta:
        app_label = "page"


class Comment(models.Model):
    article = models.ForeignKey(Article, on_delete=models.CASCADE)
    text = models.TextField()

    class Meta:
        app_label = "page"


def fill(database: str) -> None:
    with connections[database].schema_editor() as editor:
        editor.create_model(Article)
        editor.create_model(Comment)
    Article.objects.using(database).bulk_create(Article(id=i, title=f"article {i}", text="text " * 50) for i in range(1, ROWS + 1))
    Comment.objects.using(database).bulk_create(Comment(article_id=i % ROWS + 1, text="comment " * 10) for i in range(3 * ROWS))
    connections[database].cursor().execute("ANALYZE")


def page(database: str) -> None:
    articles, comments = Article.objects.using(database), Comment.objects.using(database)
    shown = [articles.get(id=random.randint(1, ROWS)) for _ in range(6)]
    list(articles.order_by("-id")[:10])
    list(comments.filter(article=shown[0]).select_related("article")[:10])
    comments.filter(article=shown[1]).count()
    comments.filter(article=shown[2]).exists()
    with transaction.atomic(database, savepoint=False):
        articles.filter(id=shown[0].id).update(views=models.F("views") + 1)
        comments.create(article=shown[0], text="comment " * 10)


def page_ms(database: str, whole: bool, pages: int) -> float:
    """WHOLE: the reads are in the transaction, too, as with ATOMIC_REQUESTS."""
    times = []
    for _ in range(pages):
        began = time.perf_counter()
        with transaction.atomic(database) if whole else contextlib.nullcontext():
            page(database)
        times.append(time.perf_counter() - began)
    return statistics.median(times) * 1000


def measure(whole: bool, rounds: int, pages: int) -> None:
    results: dict[str, list[float]] = {"postgresql": [], "all nodes": [], "one follower": []}
    for number in range(rounds):
        for database in sorted(results, reverse=number % 2 == 1):
            results[database].append(page_ms(database, whole, pages))
    others = results.pop("postgresql")
    print(f"{'the whole page' if whole else 'the writes'} in atomic(): PostgreSQL {statistics.median(others):.2f} ms")
    for database, times in results.items():
        ratios = [ours / theirs for ours, theirs in zip(times, others)]
        print(f"  Quorate with the URL of {database} {statistics.median(times):.2f} ms; ratio {statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})", flush=True)


def main() -> None:
    nodes.prepare()
    cluster = nodes.Cluster(Path(sys.argv[1]) / "quorate", "http", [])
    try:
        cluster.run("sql", "--timeout", "30s", "CREATE TABLE ready(a)")
        leader = cluster.leader()
        followers = [url for url in cluster.urls if url != leader]
        settings.DATABASES["all nodes"]["NAME"] = ",".join([*followers, leader])
        settings.DATABASES["one follower"]["NAME"] = followers[0]
        fill("postgresql")
        fill("all nodes")
        for whole in False, True:
            measure(whole, int(sys.argv[2]), int(sys.argv[3]))
    finally:
        connections.close_all()
        cluster.stop()


if __name__ == "__main__":
    main()
