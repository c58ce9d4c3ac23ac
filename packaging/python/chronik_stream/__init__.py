"""A Kafka-compatible broker for tests: the class `Broker`, and the pytest fixture `chronik`."""

from .broker import Broker, StartError, find_program

__all__ = ["Broker", "StartError", "find_program"]
