"""A service with FastAPI and asynchronous SQLAlchemy, on the database at $DATABASE_URL."""

import contextlib
import os

from fastapi import FastAPI, HTTPException
from sqlalchemy import exc, select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

engine = create_async_engine(os.environ["DATABASE_URL"])
sessions = async_sessionmaker(engine, expire_on_commit=False)


class Base(DeclarativeBase):
    pass


class Note(Base):
    __tablename__ = "note"
    id: Mapped[int] = mapped_column(primary_key=True)
    text: Mapped[str] = mapped_column(unique=True)


@contextlib.asynccontextmanager
async def lifespan(_):
    async with engine.begin() as connection:
        await connection.run_sync(Base.metadata.create_all)
    yield
    await engine.dispose()


app = FastAPI(lifespan=lifespan)


@app.post("/notes/{text}")
async def add(text: str):
    try:
        async with sessions.begin() as session:
            session.add(note := Note(text=text))
    except exc.IntegrityError:
        raise HTTPException(409) from None
    return note.id


@app.get("/notes")
async def notes():
    async with sessions() as session:
        return {note.text: note.id for note in await session.scalars(select(Note))}
