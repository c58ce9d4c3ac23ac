use chronik_types::TopicId;

use super::*;
use crate::handlers::{
    AlterConfigs, CreatableTopic, CreatePartitions, CreatePartitionsTopic, DeleteTopics,
    NamedValues, ResourceName, TopicReference,
};
use crate::request::Request;
use crate::testing::{Cluster, topic};

const MANAGED: (&str, &str) = (SCHEMA_REGISTRY_MANAGED, "true");
const COMPACT: (&str, &str) = ("cleanup.policy", "compact");

fn values(configs: &[(&str, &str)]) -> NamedValues {
    configs.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))).collect()
}

fn create(cluster: &mut Cluster, name: &str, partitions: i32, configs: &[(&str, &str)]) -> String {
    let topic = CreatableTopic { configs: values(configs), ..topic(1, name, partitions, 1) };
    format!("{:?}", cluster.create(topic).map(|_| ()))
}

fn replace(cluster: &mut Cluster, name: &str, configs: &[(&str, &str)]) -> String {
    let resource = ResourceName { resource_type: 2, name: name.to_owned() };
    let request =
        AlterConfigs { resources: vec![(resource, values(configs))], validate_only: false };
    format!("{:?}", cluster.commit_request(Request::AlterConfigs(request)))
}

fn delete(cluster: &mut Cluster) -> String {
    let topics =
        vec![TopicReference { name: Some(SCHEMAS.to_owned()), topic_id: TopicId::default() }];
    let request = Request::DeleteTopics(DeleteTopics { topics, ..Default::default() });
    format!("{:?}", cluster.commit_request(request))
}

#[test]
fn only_a_compacted_topic_with_the_name_and_one_partition_can_be_managed() {
    let cluster = &mut Cluster::new_cluster(&[]);
    assert!(create(cluster, "a._schemas", 1, &[MANAGED, COMPACT]).contains("MirrorMaker"));
    assert!(create(cluster, SCHEMAS, 2, &[MANAGED, COMPACT]).contains("one partition"));
    assert!(create(cluster, SCHEMAS, 1, &[MANAGED]).contains("cleanup.policy=compact"));
    assert_eq!(create(cluster, SCHEMAS, 1, &[MANAGED, COMPACT]), "Ok(())");
}

#[test]
fn a_managed_topic_is_protected_until_it_is_given_back() {
    let cluster = &mut Cluster::new_cluster(&[]);
    create(cluster, SCHEMAS, 1, &[MANAGED, COMPACT]);
    for (configs, reason) in [
        (&[COMPACT][..], "cannot lose the key"),
        (&[MANAGED], "cleanup.policy=compact"),
        (&[MANAGED, ("cleanup.policy", "compact,delete")], "cleanup.policy=compact"),
        (&[MANAGED, COMPACT, ("write.caching", "TRUE")], "write.caching"),
        (&[MANAGED, COMPACT, ("max.message.bytes", "4000000")], "Ok(())"),
    ] {
        let response = replace(cluster, SCHEMAS, configs);
        assert!(response.contains(reason), "{configs:?}: {response}");
    }
    assert!(delete(cluster).contains("cannot be deleted"));
    let topics =
        vec![CreatePartitionsTopic { name: SCHEMAS.to_owned(), count: 2, assignments: None }];
    let request = Request::CreatePartitions(CreatePartitions { topics, ..Default::default() });
    assert!(format!("{:?}", cluster.commit_request(request)).contains("more partitions"));

    assert!(replace(cluster, SCHEMAS, &[(SCHEMA_REGISTRY_MANAGED, "false")]).contains("Ok(())"));
    assert!(delete(cluster).contains("Ok(())"));
}
