// Creation of elements with checked properties. Preact's own `h` accepts unknown ones.

import { h } from "preact";
import { PREFIX } from "./prefix.js";

/** @typedef {import("preact").ComponentChildren} Children */
/** @typedef {import("preact").JSX.IntrinsicElements} Elements */

/**
 * An HTML or SVG element.
 * @template {keyof Elements} Tag
 * @param {Tag} tag
 * @param {Elements[Tag] | null} [properties]
 * @param {...Children} children
 * @returns {import("preact").VNode}
 */
export function el(tag, properties, ...children) {
  const given = /** @type {any} */ (properties ?? null);
  const isOwnLink = tag === "a" && given?.href?.startsWith("/");
  return h(/** @type {string} */ (tag), isOwnLink ? { ...given, href: PREFIX + given.href } : given, ...children);
}

/**
 * A component.
 * @template Properties
 * @param {(properties: Properties) => Children} component
 * @param {Properties & { key?: string | number }} properties
 * @returns {import("preact").VNode}
 */
export function use(component, properties) {
  return h(/** @type {any} */ (component), /** @type {any} */ (properties));
}
