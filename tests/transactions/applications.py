"""The Java programs of this suite: their installation and their commands."""

from pathlib import Path

from harness import CACHE, programs

HERE = Path(__file__).resolve().parent


def install():
    programs.compile_java("transactions", sorted((HERE / "java/src").rglob("*.java")))


def install_mirror_maker():
    """In a folder of its own, because its version differs from that of the other programs."""
    programs.install_jars("mirror-maker", HERE / "mirror-maker/pom.xml")


def java(main, *arguments, heap="128m"):
    """`main` is a class of Kafka or of this folder."""
    class_path = [CACHE / "transactions/classes", HERE / "java/resources"]
    return programs.java(main, *arguments, heap=heap, class_path=class_path)


def mirror_maker(settings):
    main = "org.apache.kafka.connect.mirror.MirrorMaker"
    return programs.java_command("256m", [CACHE / "mirror-maker/*"], main, [settings])
