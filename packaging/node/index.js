// The ES module. Its implementation is CommonJS, because Jest loads ES modules only with an experimental flag.

export { StartError, startBroker } from "./broker.cjs";
