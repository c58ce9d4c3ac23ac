//! Defaults of the container image. They have the lowest precedence, which variables of the image could not have.

use std::{collections::BTreeMap, path::Path};

use chronik_env::Disk;

use crate::settings::Setting;

/// The image sets this variable to `true`.
const VARIABLE: &str = "CHRONIK_IMAGE";

/// The files that the images of Apache and Bitnami read. The first that exists is the default of `--config`.
pub(crate) const FILES: [&str; 3] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];
/// The JAAS files that Bitnami's image reads. The first that exists is the default.
pub(crate) const JAAS_FILES: [&str; 2] =
    ["/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"];

/// The image has a volume for this directory. It has no name, so `docker compose down` and `up` replace it.
const OWN_DATA: &str = "/var/lib/chronik/data";
/// The data directories of the images of Confluent, Bitnami and Apache, each with the places at which users mount it.
const OTHER_DATA: [(&str, &[&str]); 4] = [
    ("/var/lib/kafka/data", &["/var/lib/kafka/data", "/var/lib/kafka"]),
    ("/bitnami/kafka/data", &["/bitnami/kafka/data", "/bitnami/kafka", "/bitnami"]),
    ("/tmp/kraft-combined-logs", &["/tmp/kraft-combined-logs"]),
    ("/tmp/kafka-logs", &["/tmp/kafka-logs"]),
];
const MOUNTS_BYTES_MAX: u64 = 64 << 20;

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";

/// Whether this is the environment of the image.
pub(crate) fn is_image(environment: &[(String, String)]) -> bool {
    environment.iter().any(|(name, value)| name == VARIABLE && value == "true")
}

/// The default of `log.dir`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataDirectory {
    path: &'static str,
    /// The directory of a volume that the user has mounted in vain.
    unused: Option<&'static str>,
}

impl Default for DataDirectory {
    fn default() -> Self {
        Self { path: OWN_DATA, unused: None }
    }
}

impl DataDirectory {
    /// Chooses this image's own directory if it has data. Otherwise chooses a volume that is
    /// mounted where another image keeps its data, and prefers a volume with data.
    pub(crate) fn find(disk: &dyn Disk) -> Self {
        let mounts = disk.read(Path::new("/proc/self/mountinfo"), MOUNTS_BYTES_MAX);
        let mounts = String::from_utf8_lossy(&mounts.unwrap_or_default()).into_owned();
        let points: Vec<_> = mounts.lines().filter_map(|line| line.split(' ').nth(4)).collect();

        let has_data = |dir: &str| disk.exists(&Path::new(dir).join("meta.properties"));
        let mounted = OTHER_DATA
            .iter()
            .filter(|(_, places)| places.iter().any(|place| points.contains(place)))
            .map(|(dir, _)| *dir)
            .min_by_key(|dir| !has_data(dir));
        match mounted {
            Some(path) if !has_data(OWN_DATA) => Self { path, unused: None },
            unused => Self { path: OWN_DATA, unused },
        }
    }

    /// The warning for a node that uses this default.
    pub(crate) fn notice(&self) -> Option<String> {
        self.unused.map(|unused| {
            format!(
                "the volume of {unused} is not used, because {OWN_DATA} has the data of this \
                 node. That is lost with the container unless it is in a named volume; stop the \
                 node, and move its files to {unused}"
            )
        })
    }
}

/// The defaults for keys that are not set.
///
/// Clients on the host connect to the published port 9092. If only one key of the listeners is set, the default of the
/// other applies only to a plain single node: one listener `PLAINTEXT`, and no `process.roles`. Otherwise it is derived
/// as in Kafka's image.
pub(crate) fn defaults(
    settings: &BTreeMap<String, Setting>,
    data: DataDirectory,
) -> Vec<(&'static str, &'static str)> {
    let allows_default = |other_key: &str, suffix: &str| {
        let Some(setting) = settings.get(other_key) else { return true };
        let value = setting.value.trim();
        let is_plain = value.starts_with("PLAINTEXT://") && !value.contains(',');
        is_plain && value.ends_with(suffix) && !settings.contains_key("process.roles")
    };

    // `log.dirs` has precedence over `log.dir`.
    let mut defaults = vec![("log.dir", data.path)];
    if allows_default(ADVERTISED, "") {
        defaults.push((LISTENERS, "PLAINTEXT://:9092"));
    }
    if allows_default(LISTENERS, ":9092") {
        defaults.push((ADVERTISED, "PLAINTEXT://localhost:9092"));
    }
    defaults.retain(|(key, _)| !settings.contains_key(*key));
    defaults
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;

    use super::*;

    fn found(mounts: &[&str], with_data: &[&str]) -> (&'static str, Option<&'static str>) {
        let disk = SimDisk::new(1);
        let write = |dir: &str, name: &str, text: &str| {
            disk.create_dir_all(Path::new(dir)).unwrap();
            disk.write_atomically(&Path::new(dir).join(name), text.as_bytes()).unwrap();
        };
        let lines = mounts.iter().map(|point| format!("2 1 8:1 /v {point} rw - ext4 /dev/a rw\n"));
        write("/proc/self", "mountinfo", &lines.collect::<String>());
        with_data.iter().for_each(|dir| write(dir, "meta.properties", ""));
        let DataDirectory { path, unused } = DataDirectory::find(&disk);
        (path, unused)
    }

    #[test]
    fn a_mounted_volume_is_used_unless_the_own_one_has_data() {
        let confluent = "/var/lib/kafka/data";
        let bitnami = "/bitnami/kafka/data";
        assert_eq!(found(&["/", "/tmp", "/var/lib/chronik"], &[]), (OWN_DATA, None));
        assert_eq!(found(&["/var/lib/chronik", confluent], &[]), (confluent, None));
        assert_eq!(found(&["/bitnami"], &[]), (bitnami, None));
        assert_eq!(found(&[confluent, "/bitnami/kafka"], &[bitnami]), (bitnami, None));
        assert_eq!(found(&[confluent], &[OWN_DATA, confluent]), (OWN_DATA, Some(confluent)));
    }
}
