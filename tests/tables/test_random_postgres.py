"""Random changes of rows and of numeric types in PostgreSQL, through Debezium. Queries of the tables must give the answers of the database.

Two tables of the database get the same statements. The copy of `running` follows them, and the copy of `rebuilt` is often built again
from the start of its topic. `statements.sql` in the folder of the test has all statements.
"""

import ctypes
import json
from decimal import Decimal
from functools import partial
from typing import NamedTuple

import debezium
import pytest
from harness import Failure, eventually, expect
from tables import TableCluster
from topic_cases import Topic, check_no_problem

TABLES = ["running", "rebuilt"]
STEPS = 24
STEPS_PER_REBUILD = 4


class NumericType(NamedTuple):
    """A type of PostgreSQL, with the most digits that the test writes before and after the point. 38 digits hold the values of all types."""

    name: str
    digits: int
    scale: int

    def draw(self, random):
        if random.random() < 0.1:
            return "NULL"

        whole = random.randrange(1, 9 * 10 ** random.randrange(self.digits))
        fraction = "".join(random.choices("0123456789", k=random.randint(0, self.scale)))
        return f"{random.choice('+-')}{whole}.{fraction}"

    def normalize(self, number):
        """The number as a decimal. A floating-point type first rounds it, and the result is the shortest text of that double."""
        if number is None:
            return None
        if self.name == "real":
            number = ctypes.c_float(float(number)).value
        elif self.name == "float8":
            number = float(number)
        return Decimal(str(number))


INT = NumericType("int", 9, 0)
BIGINT = NumericType("bigint", 17, 0)
TYPES = [
    NumericType("smallint", 4, 0),
    INT,
    BIGINT,
    NumericType("real", 5, 3),
    NumericType("float8", 9, 8),
    NumericType("numeric(10, 2)", 8, 2),
    NumericType("numeric(12, 4)", 8, 4),
    NumericType("numeric(20, 0)", 17, 0),
    NumericType("numeric(30, 10)", 17, 10),
    NumericType("numeric", 12, 19),
]


class Source:
    """The tables of the database, and their random changes."""

    def __init__(self, database, random, log):
        self.database = database
        self.random = random
        self.log = log
        self.types = {f"n{number}": kind for number, kind in enumerate(TYPES)}
        self.next_key = 1

    def execute(self, *statements):
        """In one transaction. `{0}` stands for the name of the table."""
        text = "".join(f"{statement.format(table)};\n" for statement in statements for table in TABLES)
        with self.log.open("a") as log:
            print(text, file=log)
        self.database.sql(text)

    def select(self, query):
        return json.loads(
            self.database.sql(f"SELECT coalesce(json_agg(result), '[]') FROM ({query}) result"), parse_float=Decimal
        )

    def rows(self):
        return self.select("SELECT * FROM running ORDER BY id")

    def create(self):
        columns = ", ".join(f"{column} {kind.name}" for column, kind in self.types.items())
        self.execute(
            f"CREATE TABLE {{0}} (id int PRIMARY KEY, {columns})", *(self.insert(self.new_key()) for _ in range(60))
        )

    def new_key(self):
        self.next_key += 1
        return self.next_key

    def insert(self, key):
        values = ", ".join(kind.draw(self.random) for kind in self.types.values())
        return f"INSERT INTO {{0}} VALUES ({key}, {values})"

    def change_rows(self):
        statements = [self.insert(self.new_key()) for _ in range(self.random.randint(1, 8))]

        rows = self.rows()
        for row in self.random.sample(rows, len(rows) // 5):
            column = self.random.choice(list(self.types))
            where = f"WHERE id = {row['id']}"
            statements += self.random.choice(
                [
                    [f"UPDATE {{0}} SET {column} = {self.types[column].draw(self.random)} {where}"],
                    [f"UPDATE {{0}} SET id = {self.new_key()} {where}"],
                    [f"DELETE FROM {{0}} {where}"],
                    [f"DELETE FROM {{0}} {where}", self.insert(row["id"])],
                ]
            )
        self.execute(*statements)

    def change_type(self, await_copies):
        column = self.random.choice(list(self.types))
        old = self.types[column]
        new = self.random.choice([kind for kind in TYPES if kind != old])

        self.execute(f"UPDATE {{0}} SET {column} = 0 WHERE abs({column}) > 9e{new.digits - 1}")
        before = {row["id"]: old.normalize(row[column]) for row in self.rows()}

        # Debezium can emit null for a value whose column has changed its type before Debezium reads the event.
        await_copies()
        self.execute(f"ALTER TABLE {{0}} ALTER {column} TYPE {new.name}")
        self.types[column] = new

        # PostgreSQL emits no event for a value that the cast has changed.
        rounded = [row["id"] for row in self.rows() if new.normalize(row[column]) != before[row["id"]]]
        self.execute(f"UPDATE {{0}} SET {column} = {column} WHERE id = ANY(ARRAY{rounded}::bigint[])")

    def widen_key(self):
        self.execute("ALTER TABLE {0} ALTER id TYPE bigint")
        self.next_key += 2**40

    def truncate(self):
        """Half of the keys return in the same transaction."""
        self.execute(self.insert(self.new_key()), "TRUNCATE {0}", *(self.insert(row["id"]) for row in self.rows()[::2]))


@pytest.mark.long
def test_random_postgres(tmp_path, rng):
    with (
        debezium.Database(tmp_path / "postgres") as database,
        TableCluster(tmp_path / "cluster") as cluster,
    ):
        source = Source(database, rng, tmp_path / "statements.sql")
        source.create()

        readers = cluster.readers()
        topics = [Topic(cluster, readers, debezium.topic(table)) for table in TABLES]
        for topic in topics:
            topic.create({"table.mode": "debezium"}, partitions=3)

        with debezium.worker(
            tmp_path, cluster, database, {table: {"skipped.operations": "none"} for table in TABLES}
        ) as connect:
            connect.launch()
            for table in TABLES:
                debezium.await_first_event(cluster, connect, table)
            change_and_compare(source, *topics)

        check_no_problem(cluster, readers)


def change_and_compare(source, running, rebuilt):
    key_step = source.random.randrange(2, STEPS // 2)
    truncate_steps = source.random.sample(range(2, STEPS), 2)

    def await_copies():
        for topic in running, rebuilt:
            eventually(partial(compare_rows, source, topic, topic.duckdb))

    for step in range(1, STEPS + 1):
        if step == key_step:
            source.widen_key()
        if step in truncate_steps:
            source.truncate()
        for _ in range(source.random.randint(1, 3)):
            source.change_type(await_copies)
            source.change_rows()

        await_copies()
        if step % STEPS_PER_REBUILD == 0:
            rebuilt.rebuild()

        for topic in running, rebuilt:
            compare_rows(source, topic, topic.pyiceberg)
            compare_answers(source, topic)


def compare_rows(source, topic, reader):
    what = f"{topic.name} in {reader.name}"
    expected = source.rows()
    found = sorted(reader.rows(topic.name), key=lambda row: row["id"] or 0)

    expect(f"the errors of {what}", [row["_kafka_error"] for row in found if row["_kafka_error"]], [])
    expect(f"the keys of {what}", [row["id"] for row in found], [row["id"] for row in expected])
    expect(f"further columns of {what}", [column for column in found[0] if "__" in column], [])
    for column, kind in source.types.items():
        values = [[(row["id"], kind.normalize(row[column])) for row in rows] for rows in (found, expected)]
        expect(f"{column} ({kind.name}) of {what}", *values)


def compare_answers(source, topic):
    types = {"id": BIGINT} | source.types
    answers = topic.select(
        ", ".join(
            f"{{'count': count({name}), 'sum': sum({name}), 'min': min({name}), 'max': max({name})}}" for name in types
        )
    )

    for (column, kind), found in zip(types.items(), answers):
        what = f"({column}) of {topic.name}, of the type {kind.name}"
        exact = f"{column}::text::numeric"
        [expected] = source.select(
            f"SELECT count({column}), sum({exact}), min({column}), max({column}), sum(abs({exact})) size FROM running"
        )
        for function in "count", "min", "max":
            expect(function + what, kind.normalize(found[function]), kind.normalize(expected[function]))

        # Only a sum of floating-point numbers may be rounded.
        tolerance = 0
        if kind.name == "real":
            tolerance = Decimal("1e-7")
        elif kind.name == "float8" or isinstance(found["sum"], float):
            tolerance = Decimal("1e-13")
        if abs(Decimal(found["sum"]) - expected["sum"]) > tolerance * expected["size"]:
            raise Failure(f"sum{what}: {found['sum']} instead of {expected['sum']}")
