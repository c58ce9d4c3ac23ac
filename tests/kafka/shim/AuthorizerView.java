package shim;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData.AclCreationResult;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData.DeleteAclsFilterResult;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.AclDeleteResult.AclBindingDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/** The authorizer of a node, through the ACL requests of a super user. */
final class AuthorizerView {
    static Option<Plugin<Authorizer>> plugin(Node node) {
        if (!node.hasAuthorizer()) {
            return Option.empty();
        }

        Authorizer authorizer = Stub.of(Authorizer.class, call -> switch (call.name()) {
            case "acls" -> describe(node.anyBroker(), call.argument(0));
            case "createAcls" -> create(node.anyBroker(), call.argument(1));
            case "deleteAcls" -> delete(node.anyBroker(), call.argument(1));
            default -> throw call.unsupported();
        });
        return Option.apply(Plugin.wrapInstance(authorizer, null, "shim"));
    }

    private static List<AclBinding> describe(Node broker, AclBindingFilter filter) {
        var response = (DescribeAclsResponse) broker.send(new DescribeAclsRequest.Builder(filter).build());
        return DescribeAclsResponse.aclBindings(response.acls());
    }

    private static List<CompletableFuture<AclCreateResult>> create(Node broker, List<AclBinding> bindings) {
        var creations = bindings.stream().map(CreateAclsRequest::aclCreation).toList();
        var request = new CreateAclsRequest.Builder(new CreateAclsRequestData().setCreations(creations));
        var response = (CreateAclsResponse) broker.send(request.build());
        return response.results().stream()
            .map(AuthorizerView::createResult)
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    private static AclCreateResult createResult(AclCreationResult result) {
        Errors error = Errors.forCode(result.errorCode());
        if (error == Errors.NONE) {
            return AclCreateResult.SUCCESS;
        }
        return new AclCreateResult(error.exception(result.errorMessage()));
    }

    private static List<CompletableFuture<AclDeleteResult>> delete(Node broker, List<AclBindingFilter> filters) {
        var deletions = filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList();
        var request = new DeleteAclsRequest.Builder(new DeleteAclsRequestData().setFilters(deletions));
        var response = (DeleteAclsResponse) broker.send(request.build());
        return response.filterResults().stream()
            .map(AuthorizerView::deleteResult)
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    private static AclDeleteResult deleteResult(DeleteAclsFilterResult result) {
        List<AclBindingDeleteResult> deleted = result.matchingAcls().stream()
            .map(DeleteAclsResponse::aclBinding)
            .map(AclBindingDeleteResult::new)
            .toList();
        return new AclDeleteResult(deleted);
    }
}
