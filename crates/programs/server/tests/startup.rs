//! Configuration from pipes and from the environment of a container.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use crate::process::SpawnGuarded as _;
use crate::program::{Directory, Node};
use crate::wait::wait_for_text;

#[test]
fn the_files_of_a_node_can_be_pipes() {
    let directory = Directory::new("pipes");
    let node = Node::start(&directory.0.join("data"));
    for command in [
        "chronik config --config <(echo num.partitions=7)",
        "echo num.partitions=7 | chronik config --config /dev/stdin",
        "mkfifo f; echo num.partitions=7 > f & chronik config --config f",
        "printf '# ä\\r\\nnum.partitions=7\\r\\n' | chronik config --config /dev/stdin",
        // Two placeholders read the same pipe.
        "printf 'a=1\\nb=7' | chronik config --override 'node.id=${file:/dev/stdin:a}' \
         --override 'num.partitions=${file:/dev/stdin:b}'",
    ] {
        let text = node.shell(command, &directory.0).text;
        let line = text.lines().find(|line| line.starts_with("num.partitions "));
        assert_eq!(
            line.and_then(|line| line.split_whitespace().nth(3)),
            Some("7"),
            "{command}: {text}"
        );
    }
    let failed = node.shell("chronik config --config <(false)", &directory.0);
    assert!(failed.code == 3 && failed.text.contains("is empty"), "{}", failed.text);
    let latin = node.shell(r"chronik config --config <(printf 'a=1\nb=p\xe4ss')", &directory.0);
    assert!(
        latin.code == 3 && latin.text.contains("line 2 is binary or in another"),
        "{}",
        latin.text
    );
    let endless = node.shell("chronik start --config <(yes)", &directory.0);
    assert_eq!(endless.code, 3);
    assert!(endless.text.contains("larger than the limit of 4194304 bytes"), "{}", endless.text);
}

#[test]
fn keys_without_effect_are_shown_with_their_reason() {
    let directory = Directory::new("without-effect");
    let node = Node::start(&directory.0.join("data"));
    for (command, expected) in [
        (
            "chronik config | grep ^num.io.threads",
            "without effect, because requests share one pool",
        ),
        ("KAFKA_NUM_PARTITION=2 chronik config", "did you mean `num.partitions`?"),
        ("chronik topic create t -c preallocate=true", ""),
        (
            "chronik config set topic/t remote.copy.lag.ms=5",
            "remote.copy.lag.ms is without effect, because records",
        ),
        ("chronik config show broker/1 | grep ^num.io.threads", "default; without effect, because"),
        ("chronik config set group/g streams.assignor.name=sticky", ""),
    ] {
        let output = node.shell(command, &directory.0);
        assert!(output.code == 0 && output.text.contains(expected), "{command}: {}", output.text);
    }
    for key in ["preallocate=true", "remote.copy.lag.ms=5", "streams.assignor.name"] {
        let events = || node.shell("chronik events", &directory.0).text;
        wait_for_text("the events", &format!("{key} (without effect, because"), events);
    }
}

#[test]
fn a_node_in_the_image_has_the_given_id_and_logs_the_lines_of_kafka() {
    const ID: &str = "4L6g3nShT-eMCtK--X86sw";
    let directory = Directory::new("image");
    for (id, is_ignored) in [(ID, false), ("5L6g3nShT-eMCtK--X86sw", true)] {
        let mut process = Command::new(env!("CARGO_BIN_EXE_chronik"))
            .env_clear()
            .envs([("CHRONIK_IMAGE", "true"), ("CLUSTER_ID", id), ("KAFKA_ADMIN_LISTENER", "")])
            .env("KAFKA_CFG_LISTENERS", "PLAINTEXT://127.0.0.1:0")
            .env("KAFKA_UI_PORT", "tcp://127.0.0.1:8080")
            .env("KAFKA_LOG_DIR", &directory.0)
            .arg("start")
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn_guarded();
        let mut log = String::new();
        let mut lines = BufReader::new(process.stderr.take().unwrap());
        while !log.contains("Transitioning from RECOVERY to RUNNING") {
            assert_ne!(lines.read_line(&mut log).unwrap(), 0, "{log}");
        }
        drop(process);
        assert!(log.contains("[KafkaServer id=1] started") && log.contains("Kafka Server started"));
        assert_eq!(log.contains("ignored: cluster.id"), is_ignored, "{log}");
        let stored = std::fs::read_to_string(directory.0.join("meta.properties")).unwrap();
        assert!(stored.contains(&format!("cluster.id={ID}")), "{stored}");
    }
}

#[test]
fn a_directory_of_kafka_is_refused_unless_the_node_has_used_it() {
    let directory = Directory::new("of-kafka");
    let [own, kafka] = ["own", "kafka"].map(|name| directory.0.join(name));
    let node = Node::start(&own);
    assert_eq!(node.shell("chronik produce orders kept", &directory.0).code, 0);
    std::fs::create_dir_all(kafka.join("__cluster_metadata-0")).unwrap();
    for id in ["4L6g3nShT-eMCtK--X86sw", "MkU3OEVBNTcwNTJENDM2Qk"] {
        let meta =
            format!("cluster.id={id}\ndirectory.id=AQEBAQEBAQEBAQEBAQEBAQ\nnode.id=1\nversion=1\n");
        std::fs::write(kafka.join("meta.properties"), &meta).unwrap();
        let start = "chronik start --data-dir kafka --override listeners=PLAINTEXT://127.0.0.1:0 \
                     --override admin.listener=";
        let refused = node.shell(start, &directory.0);
        assert!(
            refused.code == 1 && refused.text.contains("docs/migrating.md"),
            "{}",
            refused.text
        );
        assert_eq!(kafka.read_dir().unwrap().count(), 2);
        assert_eq!(std::fs::read_to_string(kafka.join("meta.properties")).unwrap(), meta);
    }
    drop(node);
    std::fs::create_dir(own.join("__cluster_metadata-0")).unwrap();
    // The first releases wrote no list of the directories.
    for has_list in [true, false] {
        if !has_list {
            std::fs::remove_file(own.join("directories")).unwrap();
        }
        let read = Node::start(&own).shell("chronik consume orders --all", &directory.0);
        assert!(read.text.contains("kept"), "{}", read.text);
    }
}
