//! The files of `chronik cluster init`. `tests/cluster/test_three_machines.py` runs the cluster.

use std::{fs, process::Command};

use crate::program::Cluster;

const USAGE: i32 = 2;
const CONFIGURATION: i32 = 3;

/// An empty folder, in which commands run.
fn home(name: &str) -> Cluster {
    Cluster::new(name, 1, &[])
}

fn read(home: &Cluster, path: &str) -> String {
    fs::read_to_string(home.directory.0.join(path)).unwrap()
}

fn openssl(home: &Cluster, arguments: &str) {
    let output = Command::new("openssl")
        .current_dir(&home.directory.0)
        .args(arguments.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");
}

#[test]
fn a_further_machine_gets_the_settings_of_the_first_and_nothing_is_replaced() {
    let home = home("init-add");
    home.run("cluster init c a=1 b=2 10.0.0.3=3 --bucket s3://records/c --set remote.log.storage.credentials=instance");
    let first = read(&home, "c/a/server.properties");
    let edited = first.clone() + "num.partitions=6\n";
    fs::write(home.directory.0.join("c/a/server.properties"), &edited).unwrap();

    home.expect("cluster init c x y z", USAGE, "is not empty");
    home.expect("cluster init other/c x y z", CONFIGURATION, "profile c exists");
    home.expect("cluster init c --add b=2", USAGE, "already");
    home.expect("cluster init c --add d", USAGE, "d has none");
    home.expect("cluster init c --add d=1", 0, "Added d as broker 4");

    let added = read(&home, "c/d/server.properties");
    let secret = first.lines().find(|line| line.starts_with("cluster.secret=")).unwrap();
    for line in [
        secret,
        "num.partitions=6",
        "process.roles=broker",
        "broker.rack=1",
        "remote.log.backup.enable=true",
    ] {
        assert!(added.lines().any(|own| own == line), "{line} in {added}");
    }

    let certificates = || ["a", "b"].map(|name| read(&home, &format!("c/{name}/node.pem")));
    let before = certificates();
    home.run("cluster init c --renew b");
    assert!(certificates()[0] == before[0] && certificates()[1] != before[1]);
    assert_eq!(read(&home, "c/a/server.properties"), edited);
}

#[test]
fn a_mistake_writes_nothing() {
    let home = home("init-mistakes");
    for (arguments, code, text) in [
        ("a b", USAGE, "three machines"),
        ("a b A", USAGE, "already"),
        ("a,b,c", USAGE, "separate machines by spaces"),
        ("a b c --bucket records", USAGE, "URL of a bucket"),
        ("a b c --set node.id=1", USAGE, "--set cannot change node.id"),
        ("a b c --set num.partitons=1", CONFIGURATION, "num.partitions"),
        ("a b c --ca missing.pem --ca-key missing.key", CONFIGURATION, "missing.key"),
    ] {
        home.expect(&format!("cluster init c {arguments}"), code, text);
    }
    assert_eq!(fs::read_dir(&home.directory.0).unwrap().count(), 0);
}

#[test]
fn the_users_own_authority_signs_and_its_key_stays_outside() {
    let home = home("init-own-authority");
    let authority = "req -x509 -newkey rsa:2048 -nodes -days 30 -subj /DC=com/DC=acme/CN=root -addext keyUsage=critical,keyCertSign";
    openssl(&home, &format!("{authority} -keyout own.key -out own.pem"));
    openssl(&home, &format!("{authority} -keyout other.key -out other.pem"));
    fs::write(home.directory.0.join("both.pem"), read(&home, "own.key") + &read(&home, "own.pem"))
        .unwrap();

    home.expect("cluster init c a b c --ca own.pem --ca-key other.key", CONFIGURATION, "other.key");
    openssl(
        &home,
        &format!(
            "{authority} -subj /CN=sub -CA own.pem -CAkey own.key -keyout sub.key -out sub.pem"
        ),
    );
    home.expect(
        "cluster init c a b c --ca sub.pem --ca-key sub.key",
        CONFIGURATION,
        "up to the root",
    );
    let chains = [("wrong.pem", "other.pem"), ("chain.pem", "own.pem")];
    for (name, root) in chains {
        fs::write(home.directory.0.join(name), read(&home, "sub.pem") + &read(&home, root))
            .unwrap();
    }
    home.expect(
        "cluster init c a b c --ca wrong.pem --ca-key sub.key",
        CONFIGURATION,
        "up to the root",
    );
    home.run("cluster init d a b c --ca chain.pem --ca-key sub.key");
    home.run("cluster init d --add e --ca-key own.key");
    openssl(&home, "verify -CAfile own.pem -untrusted d/b/node.pem d/b/node.pem d/e/node.pem");

    home.run("cluster init c a b c --ca both.pem --ca-key own.key");
    assert!(
        !read(&home, "c/ca.pem").contains("KEY") && !home.directory.0.join("c/ca.key").exists()
    );
    openssl(
        &home,
        "verify -x509_strict -purpose sslserver -verify_hostname b -CAfile own.pem c/b/node.pem",
    );

    home.expect("cluster init c --renew", USAGE, "--ca-key");
    home.expect("cluster init c --renew --ca-key own.key", 0, "Renewed the certificate of c");
}
