//! Every job of a queue reaches a worker or the dead letters, whole and once.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

use chronik_client::{Outcome, ShareConsumer, ShareOptions};

use crate::{
    group_tools::Tools,
    program::{Cluster, Directory, Node},
    transactions::transact,
    wait::{Wait, wait_for, wait_until},
};

const ENABLED: &str = "errors.deadletterqueue.group.enable=true";

fn start(directory: &Directory) -> Node {
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        "log.cleaner.backoff.ms=100",
        "group.share.min.heartbeat.interval.ms=100",
        "group.share.heartbeat.interval.ms=100",
        "group.share.assignment.interval.ms=0",
    ];
    Node::start_with(&directory.0.join("data"), &settings)
}

/// Creates a topic, a group with its name that has begun to read it, and a dead-letter topic with these options.
fn create_queue(tools: &Tools<'_>, name: &str, options: &str, letter_options: &str) {
    tools.run(&format!(
        "chronik topic create {name} -p 1 {options} &&
         chronik topic create dlq.{name} -p 1 -c {ENABLED} {letter_options} &&
         chronik config set group/{name} errors.deadletterqueue.topic.name=dlq.{name} \
           errors.deadletterqueue.copy.record.enable=true share.isolation.level=read_committed \
           share.delivery.count.limit=3"
    ));
    let seek = format!("chronik group seek {name} --share --topic {name} --to start --yes");
    tools.expect(&seek, "Moved group");
}

fn values(tools: &Tools<'_>, topic: &str) -> Vec<String> {
    tools
        .run(&format!("chronik consume {topic} --all --committed 2>/dev/null"))
        .lines()
        .map(String::from)
        .collect()
}

/// A number below `end` that depends only on `seed`.
fn draw(seed: impl Hash, end: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    hasher.finish() % end
}

/// Lets members accept, release, reject and abandon records, until each of `jobs` is accepted or a dead letter.
fn work(tools: &Tools<'_>, queue: &str, jobs: &BTreeSet<String>, accepted: &mut Vec<String>) {
    let mut member = 0;
    let run_member = || {
        member += 1;
        tools.runtime.block_on(async {
            let max_records = 1 + draw((queue, member), 20) as i32;
            let options = ShareOptions { max_records, is_exact: member % 2 == 0 };
            let joined = ShareConsumer::join(&tools.client, queue, vec![queue.into()], options);
            let mut consumer = joined.await.unwrap();
            let idle = Duration::from_millis(300);
            while let Ok(deliveries) = tokio::time::timeout(idle, consumer.next()).await {
                for delivery in deliveries.unwrap() {
                    let value = delivery.consumed.record.value.clone().unwrap();
                    let outcome = match draw((&value, delivery.delivery_count), 20) {
                        0 => continue,
                        1..3 => Outcome::Reject,
                        3..10 => Outcome::Release,
                        _ => Outcome::Accept,
                    };
                    if outcome == Outcome::Accept {
                        accepted.push(String::from_utf8(value.to_vec()).unwrap());
                    }
                    consumer.acknowledge(&[delivery], outcome);
                }
            }
            assert_eq!(consumer.close().await.failed, 0);
        });
        accepted.len() + values(tools, &format!("dlq.{queue}")).len()
    };
    let finished = Wait::new("all jobs").try_until(run_member, |count| *count >= jobs.len());

    let mut all = [accepted.clone(), values(tools, &format!("dlq.{queue}"))].concat();
    all.sort();
    assert_eq!(all, Vec::from_iter(jobs.iter().cloned()), "{queue}");
    assert!(finished.is_ok());
}

/// `change` follows the records of each round, and gets its number.
fn check_model(queue: &str, options: &str, change: impl Fn(&Tools<'_>, u64)) {
    let directory = Directory::new(&format!("queue-{queue}"));
    let node = start(&directory);
    let tools = Tools::new(&node, &directory);
    create_queue(&tools, queue, options, "");
    let mut jobs = BTreeSet::new();
    let mut accepted = Vec::new();
    for round in 1..=3 {
        let line = |job| format!("{round}-{}:{round}-{job}", draw((round, job), 20));
        let lines = (0..30 + draw((queue, round), 30)).map(line).collect::<Vec<_>>().join(" ");
        tools.run(&format!("printf '%s\\n' {lines} | chronik produce {queue} -K :"));
        change(&tools, round);
        jobs.extend(values(&tools, queue));
        work(&tools, queue, &jobs, &mut accepted);
    }
    assert!(!accepted.is_empty() && accepted.len() < jobs.len());
}

#[test]
fn model_of_a_plain_topic() {
    check_model("plain", "", |_, _| ());
}

#[test]
fn model_of_a_compacted_topic() {
    let options = "-c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01 -c segment.ms=100";
    check_model("compacted", options, |tools, round| {
        let mut fillers = 0;
        wait_until("each key occurs once", || {
            fillers += 1;
            let filler = format!("{round}-filler-{fillers}");
            tools.run(&format!("chronik produce compacted -k {filler} {filler}"));
            tools
                .run(r"chronik consume compacted --all -f '%k\n' 2>/dev/null | sort | uniq -d")
                .is_empty()
        });
    });
}

#[test]
fn model_of_a_transactional_topic() {
    check_model("transactional", "", |tools, round| {
        for (number, commit) in [false, true, false].into_iter().enumerate() {
            let record = ("transactional", &*format!("{round}-{number}-{commit}"));
            transact(tools.node, "model", record, 0, || Some(commit));
        }
        tools.expect("chronik consume transactional --all", &format!("{round}-1-true"));
    });
}

#[test]
fn model_of_a_trimmed_topic() {
    check_model("trimmed", "", |tools, _| {
        tools.run("chronik topic trim trimmed --before -17 --yes");
    });
}

#[test]
fn model_of_a_growing_topic() {
    check_model("growing", "", |tools, round| {
        tools.run(&format!("chronik topic alter growing -p {} --yes", round + 1));
        tools.run(&format!("seq -f added-{round}-%g 10 | chronik produce growing -p {round}"));
        let lags = r"chronik group describe growing --partitions | tr -s ' '";
        tools.retry_until(lags, &format!("growing {round} 0 10 10 "));
    });
}

#[test]
fn a_worker_takes_no_more_jobs_from_several_leaders_than_it_prints() {
    let cluster = Cluster::start("queue-turns", &[]);
    cluster.run("topic create jobs -p 3");
    cluster.run("group seek workers --share --topic jobs --to start --yes");
    std::fs::write(cluster.directory.0.join("jobs"), "job\n".repeat(3)).unwrap();
    for partition in 0..3 {
        cluster.run(&format!("produce jobs -p {partition} --file jobs"));
    }
    for count in [1, 1, 2, 4, 1] {
        let command = format!("consume jobs --share workers -n {count} -f %{{delivery_count}}");
        assert_eq!(cluster.try_run(&command), Ok("1".repeat(count)));
    }
}

#[test]
fn a_last_attempt_has_no_job_of_another_partition_beside_it() {
    let directory = Directory::new("queue-alone");
    let node = start(&directory);
    let tools = Tools::new(&node, &directory);
    tools.run("chronik topic create jobs -p 3 && chronik config set group/workers share.delivery.count.limit=2");
    tools.expect("chronik group seek workers --share --topic jobs --to start --yes", "Moved group");
    tools.run("for partition in 0 1 2; do seq 2 | chronik produce jobs -p $partition; done");
    tools.runtime.block_on(async {
        let options = ShareOptions::default();
        let joined = ShareConsumer::join(&tools.client, "workers", vec!["jobs".into()], options);
        let mut consumer = joined.await.unwrap();
        let mut all = Vec::new();
        while all.len() < 6 {
            all.extend(consumer.next().await.unwrap());
        }
        consumer.acknowledge(&all, Outcome::Release);
        for _ in 0..6 {
            assert_eq!(consumer.next().await.unwrap().len(), 1);
        }
    });
}

#[test]
fn a_refused_letter_costs_no_other_and_stays_a_problem() {
    let directory = Directory::new("queue-refused");
    let node = start(&directory);
    let tools = Tools::new(&node, &directory);
    create_queue(&tools, "jobs", "", "-c cleanup.policy=compact");
    let keyed = "| sed 's/.*/&:&/' | chronik produce jobs -K :";
    tools.run(&format!("seq 7 {keyed} && chronik produce jobs keyless && seq 9 20 {keyed}"));
    tools.run("chronik consume jobs --share jobs -n 20 --ack reject");
    wait_for("19 dead letters", || values(&tools, "dlq.jobs"), |letters| letters.len() == 19);
    tools.retry_until("chronik cluster health", "are dropped, such as that of offset 7");
}

#[test]
fn a_letter_without_its_job_is_not_sent_back_and_the_remedy_copies_the_original() {
    let directory = Directory::new("queue-empty-letter");
    let node = start(&directory);
    let tools = Tools::new(&node, &directory);
    create_queue(&tools, "jobs", "", "-c max.message.bytes=1000");
    let large = "x".repeat(2000);
    tools.run(&format!("printf '%s\\n' a {large} b | chronik produce jobs"));
    tools.run("chronik consume jobs --share jobs -n 3 --ack reject");
    wait_for("3 dead letters", || values(&tools, "dlq.jobs"), |letters| letters.len() == 3);
    let pipe = "chronik consume dlq.jobs --all --json | chronik produce --json --to-header __dlq.errors.topic";
    let output = node.shell(pipe, &directory.0);
    assert!(output.code == 9 && output.text.contains("jobs-0 offset 1\n"), "{}", output.text);
    let (_, remedy) = output.text.split_once("instead: ").unwrap();
    tools.run(
        &remedy
            .trim()
            .replace("TOPIC", "jobs")
            .replace("PARTITION", "0")
            .replace("NEXT_OFFSET", "2")
            .replace("OFFSET", "1"),
    );
    assert_eq!(values(&tools, "jobs")[3..], ["a", "b", &large]);
}
