//! DescribeCluster API (key 60): describes the cluster and its brokers or controllers.
//!
//! The tagged fields from 10,000 on are extensions of Chronik. Kafka ignores them.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeCluster: DescribeClusterRequest => DescribeClusterResponse<'r>;

    /// The endpoint type (brokers or controllers) to describe. `include_topic_problems` needs no right, and selects
    /// the problems of the topics that the client may describe. `stopping_node` asks which partitions the stop of that
    /// node would interrupt, if the `impaired_nodes` cannot take over.
    struct DescribeClusterRequest {
        include_cluster_authorized_operations: bool;
        endpoint_type: i8, 1+, default 1;
        include_fenced_brokers: bool, 2+;
        include_node_versions: bool, 0+ ignorable, tag 10000;
        include_problems: bool, 0+ ignorable, tag 10001;
        include_topic_problems: bool, 0+ ignorable, tag 10002;
        stopping_node: i32, 0+ ignorable, tag 10003, default -1;
        impaired_nodes: Vec<i32>, 0+ ignorable, tag 10004;
    }

    /// The cluster id, the controller and the nodes.
    struct DescribeClusterResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        endpoint_type: i8, 1+, default 1;
        cluster_id: Cow<'a, str>;
        controller_id: i32, default -1;
        brokers: Vec<DescribeClusterBroker<'a>>;
        cluster_authorized_operations: i32, default -2147483648;
        node_versions: Vec<DescribeClusterNodeVersion<'a>>, 0+ ignorable, tag 10000;
        has_problem_list: bool, 0+ ignorable, tag 10001;
        problems: Vec<DescribeClusterProblem<'a>>, 0+ ignorable, tag 10002;
        has_stop_outages: bool, 0+ ignorable, tag 10003;
        stop_outages: Vec<DescribeClusterStopOutage<'a>>, 0+ ignorable, tag 10004;
    }

    /// Partitions of one topic that would have no leader, or else would reject `acks=all`.
    struct DescribeClusterStopOutage<'a> {
        topic: Cow<'a, str>;
        is_offline: bool;
        partitions: i32;
        awaited_nodes: Vec<i32>;
    }

    /// A problem of the cluster. A consequence follows its cause, whose ID it contains.
    struct DescribeClusterProblem<'a> {
        id: Cow<'a, str>;
        kind: Cow<'a, str>;
        severity: Cow<'a, str>;
        text: Cow<'a, str>;
        since_ms: i64;
        objects: Vec<Cow<'a, str>>;
        topic_count: i32;
        remedy: Cow<'a, str>;
        command: Option<Cow<'a, str>>;
        cause: Option<Cow<'a, str>>;
    }

    /// The version of a broker or controller; null if the node does not respond.
    struct DescribeClusterNodeVersion<'a> {
        node_id: i32;
        version: Option<Cow<'a, str>>;
        features: Vec<DescribeClusterFeature<'a>>;
    }

    /// The levels of a feature that a node supports.
    struct DescribeClusterFeature<'a> {
        name: Cow<'a, str>;
        min_version: i16;
        max_version: i16;
    }

    struct DescribeClusterBroker<'a> {
        broker_id: i32;
        host: Cow<'a, str>;
        port: i32;
        rack: Option<Cow<'a, str>>;
        is_fenced: bool, 2+;
    }
}
