//! `kafka-acls`.

use std::{
    collections::BTreeSet,
    fmt,
    io::{self, IsTerminal},
};

use chronik_admin::acls::{self, operation_name, warnings};
use chronik_cli::Failure;
use chronik_client::{Client, Results};
use chronik_security::acl::{
    Acl, AclFilter, CLUSTER,
    Operation::{self, All, Create, Describe, IdempotentWrite, Read, Write},
    PatternFilter, PatternType, Permission, ResourceType, WILDCARD, is_group_or_role,
};
use clap::{ArgGroup, Parser};

use crate::{
    Result,
    connection::ClusterArgs,
    output::{fail_if_any, join, note, print},
};

/// Add, remove and list ACLs.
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
    delegation_token: Vec<String>,
    #[arg(long)]
    user_principal: Vec<String>,
    #[arg(long)]
    cluster: bool,
    /// literal or prefixed; with --list and --remove also any (both), or match (all ACLs that apply to the name)
    #[arg(long, default_value = "literal", value_parser = parse_pattern)]
    resource_pattern_type: PatternFilter,

    #[arg(long, value_parser = parse_principal)]
    allow_principal: Vec<String>,
    #[arg(long, value_parser = parse_principal)]
    deny_principal: Vec<String>,
    #[arg(long, requires = "allow_principal")]
    allow_host: Vec<String>,
    #[arg(long, requires = "deny_principal")]
    deny_host: Vec<String>,
    /// With --list, only the ACLs of this principal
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

/// A resource on the command line.
struct Resource<'a> {
    resource_type: ResourceType,
    pattern: PatternFilter,
    name: &'a str,
}

/// An entry without its resource.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Right<'a> {
    principal: &'a str,
    host: &'a str,
    operation: Operation,
    permission: Permission,
}

impl Resource<'_> {
    fn selects(&self, acl: &Acl) -> bool {
        let filter = AclFilter {
            resource_type: Some(self.resource_type),
            pattern: self.pattern,
            resource: Some(self.name.to_owned()),
            ..AclFilter::default()
        };
        filter.matches(acl)
    }
}

impl<'a> From<&'a Acl> for Right<'a> {
    fn from(acl: &'a Acl) -> Self {
        Self {
            principal: &acl.principal,
            host: &acl.host,
            operation: acl.operation,
            permission: acl.permission,
        }
    }
}

fn parse_pattern(text: &str) -> Result<PatternFilter, &'static str> {
    match text.to_lowercase().as_str() {
        "literal" => Ok(PatternFilter::Exact(PatternType::Literal)),
        "prefixed" => Ok(PatternFilter::Exact(PatternType::Prefixed)),
        "any" => Ok(PatternFilter::Any),
        "match" => Ok(PatternFilter::Match),
        _ => Err("use literal, prefixed, any or match"),
    }
}

fn parse_principal(text: &str) -> Result<String, &'static str> {
    text.contains(':')
        .then(|| text.trim().to_owned())
        .ok_or("write User:NAME, Group:NAME or Role:NAME")
}

fn parse_operation(text: &str) -> Result<Operation, String> {
    let mut all = Operation::ALL_VALUES.iter().copied();
    all.find(|one| format!("{one:?}").eq_ignore_ascii_case(text.trim()))
        .map_or_else(|| acls::parse_operation(text), Ok)
}

/// Whether Kafka's tool accepts the operation for such a resource.
fn applies(operation: Operation, resource_type: ResourceType) -> bool {
    use Operation::{Alter, AlterConfigs, ClusterAction, Delete, DescribeConfigs};
    use ResourceType::{Cluster, Group, Topic, TransactionalId, User};

    let types: &[ResourceType] = match operation {
        All => return true,
        Describe => return resource_type != User,
        Read | Delete => &[Topic, Group],
        Write => &[Topic, TransactionalId],
        Create | Alter => &[Topic, Cluster],
        DescribeConfigs | AlterConfigs => &[Topic, Group, Cluster],
        ClusterAction | IdempotentWrite => &[Cluster],
        Operation::CreateTokens | Operation::DescribeTokens => &[User],
        Operation::TwoPhaseCommit => &[TransactionalId],
    };
    types.contains(&resource_type)
}

impl Args {
    fn resources(&self) -> Vec<Resource<'_>> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let pattern = self.resource_pattern_type;
        let named = named.into_iter().flat_map(|(resource_type, names)| {
            names.iter().map(move |name| Resource { resource_type, pattern, name: name.trim() })
        });

        let cluster = Resource {
            resource_type: ResourceType::Cluster,
            pattern: PatternFilter::Exact(PatternType::Literal),
            name: CLUSTER,
        };
        named.chain((self.cluster || self.idempotent).then_some(cluster)).collect()
    }

    fn operations(&self, resource_type: ResourceType) -> BTreeSet<Operation> {
        if !self.operation.is_empty() {
            return self.operation.iter().copied().collect();
        }
        if !self.producer && !self.consumer {
            return [All].into();
        }

        let mut operations = BTreeSet::new();
        if self.producer {
            match resource_type {
                ResourceType::Topic => operations.extend([Write, Describe, Create]),
                ResourceType::TransactionalId => operations.extend([Write, Describe]),
                ResourceType::Cluster if self.idempotent => operations.extend([IdempotentWrite]),
                _ => {}
            }
        }
        if self.consumer {
            match resource_type {
                ResourceType::Topic => operations.extend([Read, Describe]),
                ResourceType::Group => operations.extend([Read]),
                _ => {}
            }
        }
        operations
    }

    fn rights(&self, resource_type: ResourceType) -> BTreeSet<Right<'_>> {
        let operations = self.operations(resource_type);
        let mut rights = BTreeSet::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            let any_host = hosts.is_empty().then_some(WILDCARD);
            for host in hosts.iter().map(|host| host.trim()).chain(any_host) {
                for principal in principals {
                    let right = |&operation| Right { principal, host, operation, permission };
                    rights.extend(operations.iter().map(right));
                }
            }
        }
        rights
    }

    fn has_principals(&self) -> bool {
        !self.allow_principal.is_empty() || !self.deny_principal.is_empty()
    }

    /// Refuses what cannot be done, and names the flags without an effect.
    fn check(&self, resources: &[Resource<'_>]) -> Result {
        if !self.list && resources.is_empty() {
            return Err(Failure::other(
                "name a resource with --topic, --group, --transactional-id or --cluster",
            ));
        }
        if self.add && !self.has_principals() {
            return Err(Failure::other("--add needs --allow-principal or --deny-principal"));
        }

        for &Resource { resource_type, name, .. } in resources {
            if let Some(other) = self.operation.iter().find(|one| !applies(**one, resource_type)) {
                let name = operation_name(*other);
                return Err(Failure::other(format!("a {resource_type:?} has no operation {name}")));
            }
            if self.operations(resource_type).is_empty() {
                note(&format!(
                    "The role has no rights on the {resource_type:?} {name}; use --operation."
                ));
            }
        }

        for principal in self.allow_principal.iter().chain(&self.deny_principal) {
            if self.add && !principal.starts_with("User:") && !is_group_or_role(principal) {
                note(&format!(
                    "Warning: {principal} matches no user; write User:NAME, Group:NAME or Role:NAME."
                ));
            }
        }

        let names_operations = !self.operation.is_empty() || self.producer || self.consumer;
        if names_operations && !self.has_principals() {
            note(
                "As in Kafka, a command without --allow-principal or --deny-principal \
                 applies to the entries of all operations.",
            );
        }
        if resources.is_empty()
            && self.resource_pattern_type == PatternFilter::Exact(PatternType::Prefixed)
        {
            note("--resource-pattern-type has no effect without a resource such as --topic.");
        }
        Ok(())
    }
}

pub(crate) async fn run(args: Args) -> Result {
    let resources = args.resources();
    args.check(&resources)?;

    let client = args.connection.connect().await?;
    let mut existing = acls::read(&client).await?;
    existing.sort();
    if args.list {
        existing.retain(|acl| resources.is_empty() || resources.iter().any(|one| one.selects(acl)));
        return list(&args, &existing);
    }

    for resource in &resources {
        match args.add {
            true => add(&client, &args, resource, &existing).await?,
            false => remove(&client, &args, resource, &mut existing).await?,
        }
    }
    Ok(())
}

async fn add(client: &Client, args: &Args, resource: &Resource<'_>, existing: &[Acl]) -> Result {
    let PatternFilter::Exact(pattern_type) = resource.pattern else {
        return Err(Failure::other("--add needs the pattern type literal or prefixed"));
    };

    let mut new = Vec::new();
    for right in args.rights(resource.resource_type) {
        let acl = Acl {
            resource_type: resource.resource_type,
            pattern_type,
            resource: resource.name.into(),
            principal: right.principal.into(),
            host: right.host.into(),
            operation: right.operation,
            permission: right.permission,
        };
        if existing.contains(&acl) {
            print(&format!("Acl (pattern={}, entry={right}) already exists.", pattern(&acl)))?;
        } else {
            new.push(acl);
        }
    }
    let Some(first) = new.first() else { return Ok(()) };

    for warning in warnings::of_grant(client, &new).await {
        note(&format!("Warning: {warning}"));
    }
    // Unlike `chronik acl`, Kafka's tool takes a final asterisk as a part of the name.
    if resource.name != WILDCARD && resource.name.ends_with(WILDCARD) {
        note("For a prefix in kafka-acls, omit the `*` and add --resource-pattern-type prefixed.");
    }

    print(&format!("Adding ACLs for resource `{}`: \n {}\n", pattern(first), lines(&new)))?;
    check(acls::add(client, new).await?)
}

/// Removes exactly the entries that it shows. A filter in the request could also select entries that are newer.
async fn remove(
    client: &Client,
    args: &Args,
    resource: &Resource<'_>,
    existing: &mut Vec<Acl>,
) -> Result {
    let name = format!("{:?} {}", resource.resource_type, resource.name);
    let mut selected = Vec::from_iter(existing.iter().filter(|acl| resource.selects(acl)).cloned());

    // A user who takes a right away must learn if the command has missed it.
    if args.has_principals() {
        let rights = args.rights(resource.resource_type);
        selected.retain(|acl| rights.iter().any(|right| *right == acl.into()));
        for right in rights {
            if !selected.iter().any(|acl| right == acl.into()) {
                note(&format!("The {name} has no entry {right}."));
            }
        }
    }
    if selected.is_empty() {
        note(&format!(
            "Nothing is removed from the {name}; see --list --resource-pattern-type match."
        ));
        return Ok(());
    }

    let remaining = Vec::from_iter(existing.iter().filter(|acl| !selected.contains(acl)).cloned());
    if let Some(warning) = warnings::of_removal(client, &selected, &remaining).await {
        note(&format!("Warning: {warning}"));
    }

    let texts = selected.iter().map(|acl| format!("\t{}", acls::Entry::from(acl).text()));
    let texts = join(texts, "\n");
    if args.force {
        note(&format!("Removing these entries:\n{texts}"));
    } else if !is_confirmed(&format!("Remove these entries? (y/n)\n{texts}"))? {
        return Ok(());
    }

    *existing = remaining;
    check(acls::remove(client, selected).await?)
}

fn check(results: Results<Acl, ()>) -> Result {
    fail_if_any(
        results
            .into_iter()
            .filter_map(|(acl, result)| Some(result.err()?.about(Right::from(&acl).to_string()))),
    )
}

fn is_confirmed(question: &str) -> Result<bool> {
    if !io::stdin().is_terminal() {
        return Err(Failure::other("confirmation required, but there is no terminal; add --force"));
    }

    print(question)?;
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
        ResourceType::DelegationToken => "DELEGATION_TOKEN".to_owned(),
        other => format!("{other:?}").to_uppercase(),
    };
    let pattern_type = format!("{:?}", acl.pattern_type).to_uppercase();
    format!(
        "ResourcePattern(resourceType={resource_type}, name={}, patternType={pattern_type})",
        acl.resource
    )
}

impl fmt::Display for Right<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { principal, host, operation, permission } = self;
        let operation = operation_name(*operation).replace('-', "_").to_uppercase();
        let permission = format!("{permission:?}").to_uppercase();
        write!(
            f,
            "(principal={principal}, host={host}, \
             operation={operation}, permissionType={permission})"
        )
    }
}

fn lines(acls: &[Acl]) -> String {
    join(acls.iter().map(|acl| format!("\t{}", Right::from(acl))), "\n")
}
