//! Which migrations follow from columns.
