/* form/cluster_forms - what a person is asked before the cluster is changed, where that is not
 * what one method takes. */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"

extern const WireParameter cluster_form_create[], cluster_form_join[], cluster_form_enter[],
    cluster_form_code[], node_form_password[], cluster_form_expected[], cluster_form_address[],
    cluster_form_link_add[], cluster_form_link_remove[], cluster_form_device[],
    cluster_form_rename[];

/* Adds what the form's fields hold at first; any other form has nothing. */
void cluster_form_preset(const WireParameter *form, const Model *model, json_t *preset);
