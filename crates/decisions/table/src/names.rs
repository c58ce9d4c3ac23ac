//! Names in the store: `tables/TOPIC/TABLE_ID/data|metadata/CLUSTER-GENERATION-CATALOG-RANDOM-CRC-TAG.EXTENSION`.
//!
//! From format 2 on, the name of a metadata file also begins with its generation, as Iceberg specifies. ClickHouse needs that.

use chronik_metadata::record::TablePointer;
use chronik_types::Uuid;

use crate::TableFormat;

/// The folder of all tables.
pub const TABLES: &str = "tables";
const CLUSTER_CHARACTERS: usize = 22;

/// The type of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileType {
    Parquet,
    Avro,
    /// A metadata file of format 1.
    UnnumberedMetadata,
    Metadata,
    CompressedMetadata,
}

impl FileType {
    const ALL: [Self; 5] = [
        Self::Parquet,
        Self::Avro,
        Self::UnnumberedMetadata,
        Self::Metadata,
        Self::CompressedMetadata,
    ];

    fn is_numbered(self) -> bool {
        matches!(self, Self::Metadata | Self::CompressedMetadata)
    }

    fn folder_and_extension(self) -> (&'static str, &'static str) {
        match self {
            Self::Parquet => ("data", "parquet"),
            Self::Avro => ("metadata", "avro"),
            Self::UnnumberedMetadata | Self::Metadata => ("metadata", "metadata.json"),
            Self::CompressedMetadata => ("metadata", "gz.metadata.json"),
        }
    }
}

/// The parts of the name of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileName<'n> {
    /// The name of its table.
    pub table: &'n str,
    /// The ID of its table.
    pub table_id: Uuid,
    /// The cluster that has written it.
    pub cluster: Uuid,
    /// The only generation whose commit can add it.
    pub generation: u64,
    /// The number of the newest catalog when it was written.
    pub catalog: u64,
    /// The CRC-32C of the file, or of the footer of a Parquet file.
    pub crc: u32,
    /// The schema ID of a data file, or the time of the first deletion in a delete file, in seconds.
    pub(crate) tag: u64,
    random: u64,
    pub(crate) file_type: FileType,
}

impl<'n> FileName<'n> {
    /// `None` for a name that no broker writes.
    #[must_use]
    pub fn parse(name: &'n str) -> Option<Self> {
        FileType::ALL.into_iter().find_map(|file_type| Self::parse_as(name, file_type))
    }

    fn parse_as(name: &'n str, file_type: FileType) -> Option<Self> {
        let (_, extension) = file_type.folder_and_extension();
        let mut parts = name.strip_suffix(extension)?.strip_suffix('.')?.split('/').skip(1);
        let table = parts.next()?;
        let table_id = parts.next()?.parse().ok()?;
        let stem = parts.nth(1)?;
        let stem = if file_type.is_numbered() { stem.split_once('-')?.1 } else { stem };

        let (cluster, numbers) = stem.split_at_checked(CLUSTER_CHARACTERS)?;
        let mut numbers = numbers.split('-').skip(1);
        let mut number = |radix| u64::from_str_radix(numbers.next()?, radix).ok();

        let parsed = Self {
            table,
            table_id,
            cluster: cluster.parse().ok()?,
            generation: number(10)?,
            catalog: number(10)?,
            random: number(16)?,
            crc: number(16)?.try_into().ok()?,
            tag: number(10)?,
            file_type,
        };
        // This also checks the parts that were skipped, and the spelling of the numbers.
        (parsed.whole() == name).then_some(parsed)
    }

    fn whole(&self) -> String {
        let Self { table, table_id, cluster, generation, catalog, crc, tag, random, file_type } =
            self;
        let (folder, extension) = file_type.folder_and_extension();
        let version =
            if file_type.is_numbered() { format!("{generation:05}-") } else { String::new() };
        format!(
            "{TABLES}/{table}/{table_id}/{folder}/\
             {version}{cluster}-{generation}-{catalog}-{random:016x}-{crc:08x}-{tag}.{extension}"
        )
    }

    /// Whether the file is one of this table.
    #[must_use]
    pub fn is_of(&self, pointer: &TablePointer) -> bool {
        pointer.table_id == self.table_id.into() && pointer.name == self.table
    }
}

/// The format of a table; `None` before its first commit.
#[must_use]
pub fn format_of(pointer: &TablePointer) -> Option<TableFormat> {
    let is_numbered = FileName::parse(&pointer.metadata_file)?.file_type.is_numbered();
    Some(if is_numbered { TableFormat::V2 } else { TableFormat::V1 })
}

/// The folder with the files of a table.
#[must_use]
pub fn folder(pointer: &TablePointer) -> String {
    format!("{TABLES}/{}/{}", pointer.name, Uuid::from(pointer.table_id))
}

/// The name of the file at the end of a URI or key.
#[must_use]
pub fn at_end_of(path: &str) -> &str {
    // A name has five parts, so it begins after the fifth slash from the end.
    path.rmatch_indices('/').nth(4).and_then(|(at, _)| path.get(at + 1..)).unwrap_or(path)
}

/// Names the files of one commit.
#[derive(Clone, Debug)]
pub struct Namer {
    /// The pointer that the commit replaces.
    pub pointer: TablePointer,
    /// This cluster.
    pub cluster: Uuid,
    /// The number of the newest catalog in an image that has the table.
    pub catalog: u64,
    /// A random number.
    pub random: u64,
}

impl Namer {
    pub(crate) fn generation(&self) -> u64 {
        self.pointer.generation + 1
    }

    pub(crate) fn next(&mut self, file_type: FileType, crc: u32, tag: u64) -> String {
        self.random = self.random.wrapping_add(1);
        FileName {
            table: &self.pointer.name,
            table_id: self.pointer.table_id.into(),
            cluster: self.cluster,
            generation: self.generation(),
            catalog: self.catalog,
            crc,
            tag,
            random: self.random,
            file_type,
        }
        .whole()
    }
}

/// Checks the bytes that the CRC in a name covers.
pub(crate) fn check(name: &str, bytes: &[u8]) -> crate::Result<()> {
    let is_intact =
        FileName::parse(name).is_some_and(|name| name.crc == chronik_types::crc32c(bytes));
    if is_intact { Ok(()) } else { Err(crate::Error::Checksum) }
}
