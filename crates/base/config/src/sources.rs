//! Configuration sources.

use std::{
    io,
    path::{Path, PathBuf},
};

use chronik_env::{Disk, env_vars};

use crate::{ConfigError, Origin, bitnami, credential_files, environment, image, text};

/// The maximum size of a configuration file.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// A configuration file that has been read.
#[derive(Clone, Debug)]
pub struct ConfigFile {
    /// The path as given.
    pub path: PathBuf,
    /// Its content.
    pub text: String,
}

/// A file of the configuration that cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum UnreadableConfig {
    /// An I/O error.
    #[error("cannot read {path}: {error}; correct the path in `--config` or in the environment")]
    Io {
        /// The path as given.
        path: PathBuf,
        /// The error of the operating system.
        error: io::Error,
    },
    /// A pipe or standard input has no content, probably because its writer has failed.
    #[error("{path} is empty; check the command that writes to it")]
    EmptyPipe {
        /// The path as given.
        path: PathBuf,
    },
    /// The file is not a text file in a known encoding.
    #[error("{path}: {error}, or correct the path in `--config` or in the environment")]
    NotText {
        /// The path as given.
        path: PathBuf,
        /// The line.
        error: text::NotText,
    },
}

impl ConfigFile {
    /// Reads the file.
    ///
    /// # Errors
    /// [`UnreadableConfig`]
    pub fn read(disk: &dyn Disk, path: &Path) -> Result<Self, UnreadableConfig> {
        let io = |error| UnreadableConfig::Io { path: path.to_owned(), error };
        let bytes = disk.read(path, FILE_BYTES_MAX).map_err(io)?;
        let text = text::decode(&bytes)
            .map_err(|error| UnreadableConfig::NotText { path: path.to_owned(), error })?;
        let is_pipe =
            ["/dev/stdin", "/dev/fd", "/proc/self/fd"].iter().any(|of| path.starts_with(of));
        if is_pipe && text.is_empty() {
            return Err(UnreadableConfig::EmptyPipe { path: path.to_owned() });
        }
        Ok(Self { path: path.to_owned(), text })
    }
}

/// Properties of the machine that affect defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    /// Memory available to this process, in bytes.
    pub memory_bytes: u64,
    /// The cores that this process can use.
    pub cores: usize,
    /// The size of the smallest disk of the node, if it is known.
    pub disk_bytes: Option<u64>,
    /// The host name, advertised if `listeners` has no host.
    pub host_name: Option<String>,
}

impl Default for Machine {
    fn default() -> Self {
        Self { memory_bytes: 4 << 30, cores: 2, disk_bytes: None, host_name: None }
    }
}

type ReadFile = fn(&Path) -> Result<ConfigFile, UnreadableConfig>;

/// The configuration sources of a node; later ones have precedence.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// `--config`.
    pub file: Option<ConfigFile>,
    /// The environment; only `KAFKA_*`, `CLUSTER_ID`, `CHRONIK_IMAGE`, `AWS_*` and variables in placeholders are used.
    pub environment: Vec<(String, String)>,
    /// `--override`, each `key=value`.
    pub overrides: Vec<String>,
    /// The JAAS file that `KAFKA_OPTS` names. An error matters only to a node with SASL.
    pub jaas_file: Option<Result<ConfigFile, ConfigError>>,
    /// Reads the files that placeholders name. Without it, such placeholders are errors.
    pub read_file: Option<ReadFile>,
    /// `--data-dir`, which is `log.dirs`.
    pub data_dir: Option<String>,
    /// The one of `log.dirs` that has the files of the node; by default the first.
    pub primary_dir: Option<PathBuf>,
    /// The default of `log.dir` in the container image.
    pub image_data: image::DataDirectory,
    /// The machine, for defaults.
    pub machine: Machine,
}

impl Sources {
    /// Sources with only the file `config`, the environment of this process, and the files that it names. In the
    /// container image, the default of `config` is the file that Kafka's image reads.
    ///
    /// # Errors
    /// [`UnreadableConfig`]
    pub fn from_environment(
        disk: &dyn Disk,
        config: Option<&Path>,
    ) -> Result<Self, UnreadableConfig> {
        let mut environment = env_vars();
        let in_image = image::is_image(&environment);
        let mounted = |paths: &[&'static str]| {
            paths.iter().map(|path| Path::new(*path)).find(|path| in_image && disk.exists(path))
        };
        let file = config
            .or(mounted(&image::FILES))
            .map(|path| ConfigFile::read(disk, path))
            .transpose()?;
        credential_files::resolve(&mut environment, disk)?;
        // Only Bitnami's scripts would write this one.
        let is_generated =
            |path: &&Path| path.starts_with(bitnami::DIRECTORY) && !disk.exists(path);
        let jaas_path = environment::jaas_path(&environment).filter(|path| !is_generated(path));
        let jaas_file = jaas_path.or(mounted(&image::JAAS_FILES)).map(|path| {
            ConfigFile::read(disk, path).map_err(|error| ConfigError::Syntax {
                origin: Origin::Environment { variable: "KAFKA_OPTS".to_owned() },
                reason: error.to_string(),
            })
        });
        let image_data =
            if in_image { image::DataDirectory::find(disk) } else { Default::default() };
        Ok(Self { file, environment, jaas_file, image_data, ..Self::default() })
    }
}
