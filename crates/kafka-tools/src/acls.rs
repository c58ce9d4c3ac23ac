//! `kafka-acls`.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal},
};

use chronik_admin::acls::{self, Resource, operation_name};
use chronik_cli::Failure;
use chronik_client::{Client, Results};
use chronik_security::acl::{
    Acl, CLUSTER,
    Operation::{self, All, Create, Describe, IdempotentWrite, Read, Write},
    PatternType, Permission, ResourceType, WILDCARD,
};
use clap::{ArgGroup, Parser};

use crate::{Result, connection::ClusterArgs, join, print};

/// Add, remove and list access control entries.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(crate) struct Args {
    #[command(flatten)]
    connection: ClusterArgs,
    #[arg(long, group = "action")]
    add: bool,
    #[arg(long, group = "action")]
    remove: bool,
    #[arg(long, group = "action", conflicts_with_all = ["producer", "consumer", "allow_principal", "deny_principal"])]
    list: bool,
    #[arg(long)]
    topic: Vec<String>,
    #[arg(long)]
    group: Vec<String>,
    #[arg(long)]
    transactional_id: Vec<String>,
    #[arg(long)]
    cluster: bool,
    /// literal or prefixed
    #[arg(long, default_value = "literal", value_parser = parse_pattern)]
    resource_pattern_type: PatternType,
    #[arg(long, value_parser = parse_principal)]
    allow_principal: Vec<String>,
    #[arg(long, value_parser = parse_principal)]
    deny_principal: Vec<String>,
    #[arg(long, requires = "allow_principal")]
    allow_host: Vec<String>,
    #[arg(long, requires = "deny_principal")]
    deny_host: Vec<String>,
    /// With --list, only the entries of this principal
    #[arg(long, value_parser = parse_principal, conflicts_with_all = ["add", "remove"])]
    principal: Vec<String>,
    /// [default: All]
    #[arg(long, value_parser = parse_operation, conflicts_with_all = ["producer", "consumer"])]
    operation: Vec<Operation>,
    #[arg(long, requires = "topic", conflicts_with = "deny_principal")]
    producer: bool,
    #[arg(long, requires_all = ["topic", "group"], conflicts_with = "deny_principal")]
    consumer: bool,
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    force: bool,
}

fn parse_pattern(text: &str) -> Result<PatternType, &'static str> {
    let mut all = PatternType::ALL_VALUES.iter().copied();
    all.find(|one| format!("{one:?}").eq_ignore_ascii_case(text)).ok_or("use literal or prefixed")
}

fn parse_principal(text: &str) -> Result<String, &'static str> {
    text.contains(':').then(|| text.trim().to_owned()).ok_or("write User:NAME")
}

fn parse_operation(text: &str) -> Result<Operation, String> {
    let mut all = Operation::ALL_VALUES.iter().copied();
    all.find(|one| format!("{one:?}").eq_ignore_ascii_case(text.trim()))
        .map_or_else(|| acls::parse_operation(text), Ok)
}

/// Whether Kafka's tool accepts the operation for such a resource.
fn applies(operation: Operation, resource_type: ResourceType) -> bool {
    use Operation::{Alter, AlterConfigs, ClusterAction, Delete, DescribeConfigs};
    use ResourceType::{Cluster, Group, Topic, TransactionalId};
    let types: &[ResourceType] = match operation {
        All | Describe => return true,
        Read | Delete => &[Topic, Group],
        Write => &[Topic, TransactionalId],
        Create | Alter => &[Topic, Cluster],
        DescribeConfigs | AlterConfigs => &[Topic, Group, Cluster],
        ClusterAction | IdempotentWrite => &[Cluster],
        _ => &[TransactionalId],
    };
    types.contains(&resource_type)
}

impl Args {
    fn resources(&self) -> Vec<Resource> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ];
        let pattern = self.resource_pattern_type;
        let named = named.into_iter().flat_map(|(resource_type, names)| {
            names.iter().map(move |name| Resource {
                resource_type,
                pattern,
                name: name.trim().to_owned(),
            })
        });
        let cluster = Resource {
            resource_type: ResourceType::Cluster,
            pattern: PatternType::Literal,
            name: CLUSTER.to_owned(),
        };
        named.chain((self.cluster || self.idempotent).then_some(cluster)).collect()
    }

    fn operations(&self, resource_type: ResourceType) -> BTreeSet<Operation> {
        let (of_producer, of_consumer): (&[Operation], &[Operation]) = match resource_type {
            _ if !self.operation.is_empty() => return self.operation.iter().copied().collect(),
            _ if !self.producer && !self.consumer => return [All].into(),
            ResourceType::Topic => (&[Write, Describe, Create], &[Read, Describe]),
            ResourceType::TransactionalId => (&[Write, Describe], &[]),
            ResourceType::Group => (&[], &[Read]),
            _ if self.idempotent => (&[IdempotentWrite], &[]),
            _ => (&[], &[]),
        };
        let of_producer = of_producer.iter().filter(|_| self.producer);
        of_producer.chain(of_consumer.iter().filter(|_| self.consumer)).copied().collect()
    }

    fn entries(&self, resource: &Resource) -> Vec<Acl> {
        let operations = Vec::from_iter(self.operations(resource.resource_type));
        let (any_host, mut entries) = ([WILDCARD.to_owned()], BTreeSet::new());
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            for host in if hosts.is_empty() { &any_host[..] } else { hosts } {
                for principal in principals.iter().cloned() {
                    let (operations, resource, host) =
                        (operations.clone(), resource.clone(), host.trim().to_owned());
                    entries.extend(
                        acls::Grant { principal, operations, resource, host, permission }.entries(),
                    );
                }
            }
        }
        entries.into_iter().collect()
    }
}

pub(crate) async fn run(args: Args) -> Result {
    let resources = args.resources();
    let has_principals = !(args.allow_principal.is_empty() && args.deny_principal.is_empty());
    if !args.list && resources.is_empty() {
        return Err(Failure::other(
            "name a resource with --topic, --group, --transactional-id or --cluster",
        ));
    }
    if args.add && !has_principals {
        return Err(Failure::other("--add needs --allow-principal or --deny-principal"));
    }
    for Resource { resource_type, .. } in &resources {
        if let Some(other) = args.operation.iter().find(|one| !applies(**one, *resource_type)) {
            let name = operation_name(*other);
            return Err(Failure::other(format!("a {resource_type:?} has no operation {name}")));
        }
    }
    let client = args.connection.connect().await?;
    let mut existing = acls::read(&client).await?;
    existing
        .retain(|acl| resources.is_empty() || resources.iter().any(|resource| resource.is_of(acl)));
    existing.sort();
    if args.list {
        return list(&args, &existing);
    }
    for resource in &resources {
        let named = match has_principals {
            true => args.entries(resource),
            false => existing.iter().filter(|acl| resource.is_of(acl)).cloned().collect(),
        };
        let (known, new): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|acl| existing.contains(acl));
        match args.add {
            true => add(&client, &known, new).await?,
            false if args.force || is_confirmed(&known)? => {
                check(acls::remove(&client, known).await?)?
            }
            false => {}
        }
    }
    Ok(())
}

async fn add(client: &Client, known: &[Acl], new: Vec<Acl>) -> Result {
    for acl in known {
        print(&format!("Acl (pattern={}, entry={}) already exists.", pattern(acl), entry(acl)))?;
    }
    let Some(first) = new.first() else { return Ok(()) };
    print(&format!("Adding ACLs for resource `{}`: \n {}\n", pattern(first), lines(&new)))?;
    check(acls::add(client, new).await?)
}

fn check(results: Results<Acl, ()>) -> Result {
    for (acl, result) in results {
        result.map_err(|rejection| rejection.about(entry(&acl)))?;
    }
    Ok(())
}

fn is_confirmed(acls: &[Acl]) -> Result<bool> {
    let Some(first) = acls.first() else { return Ok(false) };
    if !io::stdin().is_terminal() {
        return Err(Failure::other("confirmation required, but there is no terminal; add --force"));
    }
    print(&format!("Remove these entries of `{}`? (y/n)\n{}", pattern(first), lines(acls)))?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

/// `acls` are ordered by resource.
fn list(args: &Args, acls: &[Acl]) -> Result {
    let print_all = |acls: &[Acl]| {
        acls.chunk_by(|a, b| pattern(a) == pattern(b)).try_for_each(|acls| {
            print(&format!(
                "Current ACLs for resource `{}`:\n{}\n",
                join(acls.first().map(pattern), ""),
                lines(acls)
            ))
        })
    };
    for principal in &args.principal {
        print(&format!("ACLs for principal `{principal}`"))?;
        print_all(&Vec::from_iter(
            acls.iter().filter(|acl| *acl.principal == **principal).cloned(),
        ))?;
    }
    if args.principal.is_empty() { print_all(acls) } else { Ok(()) }
}

fn pattern(acl: &Acl) -> String {
    let resource_type = match acl.resource_type {
        ResourceType::TransactionalId => "TRANSACTIONAL_ID".to_owned(),
        other => format!("{other:?}").to_uppercase(),
    };
    let pattern_type = format!("{:?}", acl.pattern_type).to_uppercase();
    format!(
        "ResourcePattern(resourceType={resource_type}, name={}, patternType={pattern_type})",
        acl.resource
    )
}

fn entry(Acl { principal, host, operation, permission, .. }: &Acl) -> String {
    let operation = operation_name(*operation).replace('-', "_").to_uppercase();
    let permission = format!("{permission:?}").to_uppercase();
    format!(
        "(principal={principal}, host={host}, operation={operation}, permissionType={permission})"
    )
}

fn lines(acls: &[Acl]) -> String {
    join(acls.iter().map(|acl| format!("\t{}", entry(acl))), "\n")
}
